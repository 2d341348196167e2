"""Traces (the records of runs), their file format, and analyses of them."""
