"""Reads the private counters of torch.compile, because PyTorch says only whether it is compiling right now."""

from __future__ import annotations

import sys

from .hook import Hook

COUNTERS = Hook("tell whether the script uses torch.compile", "peers are not warned if they train on equal batches")


def compiles() -> bool:
    """Report whether torch.compile may have compiled anything in this process."""
    if "torch._dynamo" not in sys.modules:
        return False
    with COUNTERS.guard():
        counters = sys.modules["torch._dynamo.utils"].counters
        return bool(counters.get("frames") or counters.get("stats"))
    return True
