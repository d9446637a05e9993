"""Recognises the processes that multiprocessing starts for a script, such as the workers of a data loader."""

from __future__ import annotations

import multiprocessing


def importing_main() -> bool:
    """Report whether the start method spawn or forkserver is running the script's top level again.

    That only defines the script's names. A function that the new process then calls may join a mesh.
    """
    return bool(getattr(multiprocessing.current_process(), "_inheriting", False))
