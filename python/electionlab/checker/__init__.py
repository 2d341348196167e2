"""The model checker, which tries every order of events."""
