"""The `Cluster` class, which runs one simulation, and helpers to replay and describe a run."""
