"""Runs the command line tool for ``python -m electionlab``."""

from electionlab.cli import main

if __name__ == "__main__":
    main()
