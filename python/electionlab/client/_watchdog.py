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
        with contextlib.suppress(ProcessLookupError):
            os.killpg(group, signal.SIGKILL)


if __name__ == "__main__":
    # A service manager sends this to all processes, and the program may still need time to stop.
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    watch(*map(int, sys.argv[1:]))
