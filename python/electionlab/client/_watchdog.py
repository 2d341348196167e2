"""A process that kills the leader's program if the command is killed or frozen.

It runs as a script, and so imports nothing of the package.
"""

import contextlib
import math
import os
import select
import signal
import struct
import sys
import time

#: A process group, and the time at which to kill it. Group 0 cancels that.
MESSAGE = struct.Struct("qd")


def signal_session(leader: int, number: int) -> bool:
    """Signals a process group, and on Linux all others of its session. Returns whether one exists.

    Programs such as ``timeout`` start groups of their own.
    """
    groups, exists = {leader}, False
    for name in os.listdir("/proc") if os.path.isdir("/proc") else ():
        with contextlib.suppress(ValueError, OSError):
            if os.getsid(int(name)) == leader:
                groups.add(os.getpgid(int(name)))
    for group in groups:
        with contextlib.suppress(ProcessLookupError):
            with contextlib.suppress(PermissionError):
                os.killpg(group, number)
            exists = True
    return exists


def watch(pipe: int, clock: int) -> None:
    """Kills the group of the last message at its deadline, or when the pipe is closed."""
    group, deadline_s = 0, math.inf
    while True:
        left_s = deadline_s - time.clock_gettime(clock)
        # The waits are short, because their timer stops while the machine sleeps.
        if select.select([pipe], [], [], max(0, min(left_s, 0.1)))[0]:
            if not (data := os.read(pipe, MESSAGE.size)):
                break
            group, deadline_s = MESSAGE.unpack(data)
        elif left_s <= 0:
            break
    if group:
        signal_session(group, signal.SIGKILL)


if __name__ == "__main__":
    watch(*map(int, sys.argv[1:]))
