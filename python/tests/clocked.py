"""A fake agent whose clock advances by a fixed amount with each step."""

from contextlib import contextmanager

import starling
from agent import agent


class Run:
    """The state of the fake run, and the step messages that it has received."""

    def __init__(self, advance, start, portions=None):
        self.portions = portions
        self.peers = 1  # of which the script is the last
        self.first = int(start)
        self.advance, self.clock, self.steps, self.total = advance, start, [], 0

    def count(self):
        return self.first + len(self.steps)

    def portion(self):
        portion = self.portions and self.portions(self.clock)
        data = {"data": {"shards": [self.peers - 1], "of": self.peers}} if self.peers > 1 else {}
        return {"portion": portion, **data} if portion else data

    def talk(self, a):
        sharing = {"sharing": True} if self.portions else {}
        self.copied = a.welcome(clocked=True, result="", **sharing)["parameters"] == "copied"
        a.turn(step=self.count(), clock=self.clock, advance=1, gain=1, **self.portion())
        while (body := a.link.read()[0])["kind"] != "bye":
            if body["kind"] == "step":
                self.answer(a, body)

    def answer(self, a, body):
        if body["steps"]:
            self.steps.append(body)
            self.clock += body.get("stride", 1) * (self.advance if self.total else 1)
        self.total = body.get("total", 0)
        gain = self.advance if self.total else 1
        finished = 0 < self.total <= self.clock
        if self.copied and (finished or body.get("last")):
            a.link.send("give")
            a.expect("given")
        if body.get("last"):
            a.go("stop", self.count(), why="script", clock=self.clock)
        elif finished:
            self.clock, self.total = self.total, 0
            a.go("stop", self.count(), why="finished", clock=self.clock, advance=1, gain=1)
        else:
            a.go("go", self.count(), clock=self.clock, advance=gain, gain=gain, **self.portion())


@contextmanager
def clocked(folder, monkeypatch, advance=1, start=0, attaches=1, portions=None):
    """Yield a Run. The first step of a loop advances by 1, because the agent does not know its total before."""
    run = Run(advance, start, portions)
    monkeypatch.chdir(folder)
    monkeypatch.setattr(starling.Mesh, "current", None)
    with agent(folder, *[run.talk] * attaches) as at, monkeypatch.context() as patch:
        patch.setenv("STARLING_SOCKET", at)
        try:
            yield run
        finally:
            starling.Mesh.current.close()
