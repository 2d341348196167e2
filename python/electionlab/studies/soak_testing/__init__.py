"""Long runs with random faults, in which every invariant is checked."""
