"""Asks the agent of starling run which training of the command this process is.

docs/reference/LAUNCHER.md has the rules.
"""

from __future__ import annotations

import os
import sys
from contextlib import suppress
from typing import NoReturn

from .board import TIMEOUT, call

VARIABLE = "STARLING_GATE"


def has_finished() -> bool:
    """Wait until this process may attach. Report whether its training has finished before the command restarted."""
    if not os.environ.get(VARIABLE):
        return False
    variables = [f"{name}={value}" for name, value in os.environ.items()]
    request = {"pid": os.getpid(), "arguments": list(map(str, sys.argv)), "variables": variables}
    try:
        reply = call(os.environ[VARIABLE], request, timeout=None)  # the agent may first save the last model
    except (OSError, ValueError) as error:
        raise ConnectionError(f"the agent has ended ({error}): starling run logs prints its output") from error
    if reply["error"]:
        raise SystemExit(f"starling: {reply['error']}")
    return bool(reply["skip"])


def tell_all_steps() -> None:
    """Let the launcher know that this process's loop cannot skip steps, so that it advises no resumption."""
    if os.environ.get(VARIABLE):
        with suppress(OSError, ValueError):
            call(os.environ[VARIABLE], {"takes_all_steps": True}, TIMEOUT)


def skip() -> NoReturn:
    """End this process successfully. No handler of the script runs, because it might save the untrained model."""
    print("starling: this training has finished before, so its process ends and its files stay", file=sys.stderr)
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(0)
