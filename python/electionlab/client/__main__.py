"""Runs the command that starts a program only while this copy leads."""

import sys

from ._command import main

if __name__ == "__main__":
    sys.exit(main())
