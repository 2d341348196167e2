"""Helpers that all packages share: validation, untrusted files, progress bars, optional imports."""
