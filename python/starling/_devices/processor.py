"""Tells the processors of machines apart, so that peers know when they compete for one."""

from __future__ import annotations

import functools
import hashlib
import socket
from pathlib import Path

BOOT_ID = Path("/proc/sys/kernel/random/boot_id")  # containers on one machine have the same


@functools.cache
def processor() -> int:
    """Return a positive number that all processes of this machine get, and those of another do not."""
    try:
        name = BOOT_ID.read_bytes()
    except OSError:  # other systems than Linux
        name = socket.gethostname().encode()
    return int.from_bytes(hashlib.sha256(name).digest()[:6], "little") | 1
