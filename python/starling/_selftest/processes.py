"""The child processes for one device, and their time limit."""

from __future__ import annotations

import os
import pathlib
import re
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import suppress

from .checks import Failed

GRACE = 5.0  # seconds in which an agent must remove its shared memory and exit


class Child:
    """A process whose output goes to a file."""

    def __init__(self, what: str, command: Sequence[str], log: pathlib.Path) -> None:
        """It runs in the folder of its log, without the user's settings for agents or process groups."""
        self.what, self.log = what, log
        env = {k: v for k, v in os.environ.items() if not re.match(r"STARLING_|(WORLD_SIZE|RANK|LOCAL_RANK)$", k)}
        with log.open("w") as out:
            self.process = subprocess.Popen(
                command, cwd=log.parent, env=env, stdin=subprocess.DEVNULL, stdout=out, stderr=out
            )

    def output(self) -> str:
        """Return what the process has printed."""
        return self.log.read_text(errors="replace")

    def succeeded(self) -> bool:
        """Report whether the process has ended, and raise Failed if it has failed."""
        code = self.process.poll()
        if code:
            text = self.output()
            errors = re.findall(r"(?m)^[\w.]*(?:Error|Exception|Refused|Failed)\b.*", text) or text.strip().splitlines()
            how = f"signal {-code}" if code < 0 else f"code {code}"
            raise Failed(f"{self.what} ended with {how}" + (f": {errors[-1]}" if errors else ""))
        return code is not None


class Processes:
    """Children that end with the with block."""

    def __init__(self, seconds: float) -> None:
        self._seconds, self._deadline = seconds, time.monotonic() + seconds
        self._programs: list[Child] = []
        self._scripts: list[Child] = []

    def program(self, what: str, command: Sequence[str], log: pathlib.Path) -> Child:
        """Start a command of the program starling."""
        self._programs.append(Child(what, command, log))
        return self._programs[-1]

    def script(self, what: str, module: str, arguments: Sequence[str], log: pathlib.Path) -> Child:
        """Start a module of this package."""
        self._scripts.append(Child(what, [sys.executable, "-m", f"{__package__}.{module}", *arguments], log))
        return self._scripts[-1]

    def wait(self, done: Callable[[], object]) -> None:
        """Return once done is true. Raise Failed if a child fails or the time is over."""
        while True:
            for child in self._scripts + self._programs:
                child.succeeded()
            if done():
                return
            if time.monotonic() > self._deadline:
                raise Failed(f"no result within {self._seconds:g}s; --timeout allows more")
            time.sleep(0.02)

    def finish(self, children: Sequence[Child]) -> None:
        """Wait until these children have succeeded."""
        self.wait(lambda: all(child.succeeded() for child in children))

    def __enter__(self) -> Processes:
        return self

    def __exit__(self, *_: object) -> None:
        for child in self._scripts:
            child.process.kill()
        for child in self._programs:
            child.process.terminate()
        until = time.monotonic() + GRACE
        for child in self._scripts + self._programs:
            with suppress(subprocess.TimeoutExpired):
                child.process.wait(max(0, until - time.monotonic()))
            child.process.kill()
