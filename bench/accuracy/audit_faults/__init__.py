"""Injects faults into real clusters, and compares the audit of their logs with the truth."""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[3]))  # for bench.servers
