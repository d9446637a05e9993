"""A fake agent whose clock advances by a fixed amount with each step."""

import io
from contextlib import contextmanager
from types import SimpleNamespace

import numpy as np
import starling
from agent import agent


class Run:
    """The state of the fake run, and the step messages that it has received."""

    def __init__(self, advance, start, tasks=None):
        self.tasks = tasks
        self.offers = []
        self.submits = []
        self.states = []  # that the script has given, if gives is set
        self.gives = False
        self.skips_turns = False
        self.audits = None  # returns the scope of a step's audit
        self.samples = []
        self.applied = {}  # further fields of each apply
        self.cuts = []  # of each task
        self.exchanges = []  # the calls and the bytes that the script has passed on; no other peer's arrive
        self.peers = 1  # of which the script is the last
        self.first = int(start)
        self.advance, self.clock, self.steps, self.total = advance, start, [], 0

    def count(self):
        return self.first + len(self.steps)

    def data(self):
        return {"data": {"shards": [self.peers - 1], "of": self.peers}} if self.peers > 1 else {}

    def instruct(self, kind, blob, **fields):
        """Give this peer the ranges of tasks(step) and then their sum. tasks may also return an action or an answer."""
        if kind == "begin":
            self.offers.append(fields)
            self.left, self.sum = self.tasks(fields["step"]), 0
            if isinstance(self.left, str):
                return {"action": self.left}
            if isinstance(self.left, dict):
                return self.left
            if "probe" not in fields:
                return {"action": "describe"}
        else:
            self.submits.append(fields)
            self.sum = self.sum + np.frombuffer(b"".join([*self.parts, blob]), np.float32)
        self.parts = []
        if self.left and fields.get("repeats", True):
            task, *self.left = self.left
            if isinstance(task, list):  # the rows of each call
                count = sum(map(len, task))
                return {"action": "train", "bits": 32, "task": {"count": count}, "calls": task, "trims": True}
            audit = self.audits(fields["step"]) if self.audits and kind == "begin" else 0
            task = dict(zip(("first", "count"), task))
            return {"action": "train", "bits": 32, "task": task, "audit": audit, "cuts": self.cuts}
        head = {key: self.offers[-1][key] + 1 for key in ("step", "depth")}
        return {"action": "apply", "bits": 32, "head": head, "give": self.gives, "blob": self.sum, **self.applied}

    def take_part(self, kind, blob, again=False, sample=None):
        if kind == "sample":
            self.samples.append(sample)
        elif kind == "give":
            self.states.append(bytearray().join(blob))
        else:
            self.parts = [] if again else [*self.parts, bytes(blob)]

    def talk(self, a):
        sharing = {"sharing": True, "sums": True, "skips_turns": self.skips_turns} if self.tasks else {}
        sharing["audits"] = bool(self.audits)
        self.copied = a.welcome(clocked=True, result="", **sharing)["parameters"] == "copied"
        a.turn(step=self.count(), clock=self.clock, advance=1, gain=1, **self.data())
        while (body := a.link.read()[0])["kind"] != "bye":
            if body["kind"] == "step":
                self.answer(a, body)

    def answer(self, a, body):
        if body["steps"]:
            self.steps.append(body)
            self.clock += body.get("stride", 1) * (self.advance if self.total else 1)
            self.clock = body.get("batch", {}).get("position") or self.clock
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
            a.go("go", self.count(), clock=self.clock, advance=gain, gain=gain, **self.data())


class SumsLink:
    """The script's end of a connection for sums. Like the agent of release 0.5.0, it offers no shared memory."""

    def __init__(self, run):
        self.run = run

    def send(self, kind, blob=b"", **fields):
        if kind in ("begin", "submit"):
            self.answer = dict(self.run.instruct(kind, blob, **fields))
        elif kind == "outputs":
            self.run.exchanges.append((fields["call"], blob))
            self.answer = {"sizes": [0] * len(fields["call"]["from"]), "blob": b""}
        elif kind != "sums":
            self.run.take_part(kind, blob, **fields)

    def read_head(self):
        blob = self.answer.pop("blob", b"")
        if isinstance(blob, int):  # the sum of no task
            blob = np.zeros(self.run.offers[-1]["offer"]["size"], np.float32)
        self.blob = io.BytesIO(bytes(self.answer.pop("state", blob)))
        return self.answer, len(self.blob.getbuffer())

    def read_into(self, buffer):
        assert self.blob.readinto(buffer) == len(buffer)

    def close(self):
        pass


def always(*tasks):
    """Return the tasks of every step: an action, or ranges of parts."""
    return lambda step: tasks[0] if isinstance(tasks[0], str) else tasks


@contextmanager
def clocked(folder, monkeypatch, advance=1, start=0, attaches=1, tasks=None, audits=None):
    """Yield a Run. The first step of a loop advances by 1, because the agent does not know its total before."""
    run = Run(advance, start, tasks)
    run.audits = audits
    monkeypatch.chdir(folder)
    monkeypatch.setattr(starling.Mesh, "current", None)
    with agent(folder, *[run.talk] * attaches) as at, monkeypatch.context() as patch:
        patch.setenv("STARLING_SOCKET", at)
        if tasks:
            for module in "_summing.channel", "_calls.outputs":
                patch.setattr(f"starling.{module}.Link", SimpleNamespace(connect=lambda *_: SumsLink(run)))
        try:
            yield run
        finally:
            starling.Mesh.current.close()
