"""usage.py FILE COMMAND...: runs the command, and writes its time and its peak memory to the file.

A child starts with the peak memory of its parent, so the parent has to be a process as small as this one.
"""

import json
import os
import sys
import time

begun = time.monotonic()
_, status, usage = os.wait4(os.posix_spawnp(sys.argv[2], sys.argv[2:], os.environ), 0)
figures = {"seconds": time.monotonic() - begun, "cpu": usage.ru_utime + usage.ru_stime, "mib": usage.ru_maxrss / 1024}
with open(sys.argv[1], "w") as file:
    json.dump(figures, file)
sys.exit(os.waitstatus_to_exitcode(status))
