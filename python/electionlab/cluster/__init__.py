"""`Cluster`, which runs one simulation, with its outcomes, its replay and its narration."""
