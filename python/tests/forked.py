"""Runs a function as the script of a real agent, in a fork, which need not import large libraries again."""

from __future__ import annotations

import atexit
import gc
import multiprocessing
import os
import pathlib
import pickle
import subprocess
import time
from collections.abc import Callable
from typing import Any

from defeat import no_warning
from mesh import PATIENCE, Peer

# The agent's child reports the sockets and lives as long as the fork.
PLACEHOLDER = 'echo "script sockets $STARLING_SOCKET,$STARLING_BOARD;"; '
PLACEHOLDER += "until [ -e ended ]; do sleep 0.05; done; rm ended"


class Host:
    """A folder in which scripts run one after another, each resuming the agent's checkpoint."""

    def __init__(
        self,
        folder: pathlib.Path,
        goal: str = "better",
        min_peers: int = 0,
        recipe: str = "",
        flags: tuple[str, ...] = (),
    ) -> None:
        self._flags = (*flags, f"--set=train.recipe={recipe}") if recipe else flags
        self.folder, self._goal, self._min_peers = folder, goal, min_peers
        self.peer: Any = None

    def start(self, script: Callable[[], Any], stop: int = 1_000_000, beside: Host | None = None) -> None:
        """Start an agent that stops at a step, and the script."""
        limit = f"train.stop.steps={stop}"
        if self.peer is None:
            flags = "--set", f"train.goal={self._goal}", "--min-peers", str(self._min_peers), "--set", limit
            flags = *self._flags, *flags
            self.peer = Peer(self.folder, "sh", "-c", PLACEHOLDER, beside=beside and beside.peer, flags=flags)
        else:
            self.peer._command[self.peer._command.index("--") - 1] = limit
            self.peer.log.unlink()
            self.peer.start()
        sockets = self.peer.wait_for(r"script sockets ([^$]\S*);").split(",")
        self._fork = multiprocessing.get_context("fork").Process(target=self._main, args=(script, *sockets))
        self._fork.start()

    def _main(self, script: Callable[[], Any], socket: str, board: str) -> None:
        gc.freeze()  # a collection would copy the parent's memory
        os.chdir(self.folder)
        os.environ.update(STARLING_SOCKET=socket, STARLING_BOARD=board)
        atexit._clear()
        with no_warning():  # the installed libraries defeat no patch
            pathlib.Path("returned").write_bytes(pickle.dumps(script()))
        atexit._run_exitfuncs()

    def result(self) -> Any:
        """Wait for the script and the agent, and return the script's result."""
        try:
            self._fork.join(PATIENCE)
            assert self._fork.exitcode == 0, self.peer.log.read_text()
            (self.folder / "ended").touch()
            self.peer.end()
        finally:
            self.kill()
        return pickle.loads((self.folder / "returned").read_bytes())

    def kill(self) -> None:
        self._fork.kill()
        self.peer.kill()

    def run(self, script: Callable[[], Any], stop: int = 1_000_000) -> Any:
        self.start(script, stop)
        return self.result()

    def export(self) -> pathlib.Path:
        """Export the agent's last checkpoint."""
        command = ["starling", "model", "export", "agent.checkpoints", "exported.safetensors"]
        subprocess.run(command, cwd=self.folder, check=True, capture_output=True)
        return self.folder / command[-1]


def wait_for(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


def pair(folder: pathlib.Path, script: Callable[[], Any]) -> list[Any]:
    """Run a script on two connected peers."""
    a, b = Host(folder / "a"), Host(folder / "b")
    a.start(script)
    b.start(script, beside=a)
    try:
        return [a.result(), b.result()]
    finally:
        b.kill()


def together(folder: pathlib.Path, script: Callable[[int], Any], *flags: str) -> list[Any]:
    """Run a script on the peers a and b, which begin a run with a clock together. It gets the peer's index."""
    a, b = (Host(folder / name, "sooner", min_peers=2, flags=(f"--set=name={name}", *flags)) for name in "ab")
    a.start(lambda: script(0))
    b.start(lambda: script(1), beside=a)
    try:
        return [a.result(), b.result()]
    finally:
        b.kill()


def join_late(folder: pathlib.Path, script: Callable[[Callable[[int], None]], Any], at: int) -> list[Any]:
    """Run a script on two peers of a run with a clock. The second starts when the first has reached a step.

    The script must call its argument with the number of each step.
    """

    def pace(step: int) -> None:
        pathlib.Path("stepped").touch()
        if step >= at:
            (folder / "late").touch()
            time.sleep(0.002 if (folder / "b" / "stepped").exists() else 0.2)

    a, b = Host(folder / "a", "sooner"), Host(folder / "b", "sooner")
    a.start(lambda: script(pace))
    try:
        wait_for((folder / "late").exists)
        b.start(lambda: script(pace), beside=a)
        try:
            return [a.result(), b.result()]
        finally:
            b.kill()
    finally:
        a.kill()


def meet(mesh: Any) -> None:
    """Take empty steps until both scripts of a pair have half of the data."""
    deadline = time.monotonic() + PATIENCE
    while not all(os.path.exists(f"../{name}/met") for name in "ab"):
        assert time.monotonic() < deadline
        mesh.step()
        if mesh.data.of == 2:
            pathlib.Path("met").touch()
        time.sleep(0.01)
