"""The simulated cluster, its settings, its faults and its traces."""
