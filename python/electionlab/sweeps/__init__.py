"""Parameter sweeps, their statistics, and formulas to compare them with."""
