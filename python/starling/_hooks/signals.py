"""Defers SIGTERM until the agent has saved the script's state.

systemd and Slurm send SIGTERM to the agent and the script together. The agent then asks for the state at the next step
and stops the loop, so the script must live that long. A SIGTERM that only the script received still ends it.
"""

from __future__ import annotations

import os
import signal
import threading
import time
from collections.abc import Callable
from types import FrameType

from .hook import Hook

SIGTERM = Hook("defer SIGTERM", "that signal ends the script before the agent can save its state")

SPREAD = 3.0  # seconds within which one request to stop reaches the agent, and is repeated by launchers like torchrun


class Termination:
    """The SIGTERM handler of one mesh."""

    def __init__(self, agent_can_stop: Callable[[], bool]) -> None:
        self._agent_can_stop = agent_can_stop
        self._received: float | None = None  # when the deferred signal came

    def install(self) -> None:
        """Handle SIGTERM, unless the script handles or ignores it."""
        with SIGTERM.guard():
            if _in_main_thread() and (signal.getsignal(signal.SIGTERM) == signal.SIG_DFL or _installed()):
                signal.signal(signal.SIGTERM, self)

    def __call__(self, _number: int, _frame: FrameType | None) -> None:
        """Defer the signal, or end the process if no agent will stop it."""
        if _installed() is not self:
            return  # a later handler, such as Lightning's, calls this one and ends the script itself
        if self._received is not None:
            self.after_turn()
        elif self._agent_can_stop():
            self._received = time.monotonic()
            # The workers of a DataLoader die of the same signal, and PyTorch's handler would raise in the agent's turn.
            if getattr(signal.getsignal(signal.SIGCHLD), "__module__", "").startswith("torch."):
                signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        else:
            _terminate()

    def after_turn(self) -> None:
        """Deliver a deferred signal if the agent has had time to stop the run."""
        if self._received is not None and time.monotonic() > self._received + SPREAD:
            self.deliver()

    def deliver(self) -> None:
        """End the process if a signal was deferred."""
        if self._received is not None:
            _terminate()

    def release(self, stopped: bool) -> None:
        """Stop deferring. A script that the agent has stopped goes on, so that it can save its model."""
        if not stopped:
            self.deliver()
        if self._received is None and _installed() is self and _in_main_thread():
            signal.signal(signal.SIGTERM, signal.SIG_DFL)


def die_of_termination() -> None:
    """Let SIGTERM end this process at once, whichever handler the script or its trainer has installed."""
    with SIGTERM.guard():
        signal.signal(signal.SIGTERM, signal.SIG_DFL)


def _installed() -> Termination | None:
    handler = signal.getsignal(signal.SIGTERM)
    return handler if isinstance(handler, Termination) else None


def _in_main_thread() -> bool:
    return threading.current_thread() is threading.main_thread()


def _terminate() -> None:
    if _in_main_thread():
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        signal.raise_signal(signal.SIGTERM)
    os._exit(128 + signal.SIGTERM)  # in another thread, or as process 1 of a container, which ignores the signal


def _after_fork() -> None:
    if _installed():
        signal.signal(signal.SIGTERM, signal.SIG_DFL)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
