"""Measurements of speed and accuracy. They need a clone, and are not part of the wheel."""
