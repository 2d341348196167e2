"""Measures how fast and how accurate failure detectors are."""
