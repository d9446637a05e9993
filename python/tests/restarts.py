"""A fake agent that keeps a script's state from one process to the next."""

from contextlib import contextmanager

import starling
from agent import agent


class Restarts:
    """The stored part of a run. It does not keep the parameters."""

    def __init__(self, folder, monkeypatch):
        self._folder, self._monkeypatch = folder, monkeypatch
        self.steps, self.state = 0, b""
        monkeypatch.chdir(folder)

    @contextmanager
    def process(self, saves=True, weights=None):
        """Serve one session. Without saves, its steps count and its state is lost, as after a kill.

        If weights is given, joining sets all parameters to that number.
        """

        def talk(a):
            a.welcome()
            a.expect("step")
            if self.state:
                a.link.send("restore", self.state, step=self.steps)
            if weights is not None:
                a.memory.view("float32")[:] = weights
            a.go("go" if weights is None else "changed", self.steps)
            while (message := a.link.read())[0]["kind"] != "bye":
                if message[0]["kind"] == "step":
                    self.steps += message[0]["steps"]
                    a.go(step=self.steps)
            if saves:
                self.state = bytes(message[1])

        self._monkeypatch.setattr(starling.Mesh, "current", None)
        with agent(self._folder, talk) as at:
            self._monkeypatch.setenv("STARLING_SOCKET", at)
            try:
                yield
            finally:
                starling.Mesh.current.close()
