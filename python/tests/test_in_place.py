"""The in-place extension of the trainer protocol: spans, the last turn and process groups."""

from __future__ import annotations

import itertools
import pathlib
import signal
import subprocess
import sys
import threading
from importlib.util import find_spec
from typing import Any

import numpy as np
import pytest
import starling
import torch
from agent import Agent, agent
from mesh import SCRIPTS
from preload import python
from starling.pytorch import Module
from starling.spans import views
from starling.state import State


class Slot:
    """The agent's side of a slot of 16 float32 values, for tensor 0."""

    def __init__(self, a: Agent, folder: pathlib.Path) -> None:
        attach, _ = a.expect("attach")
        assert attach["in_place"]
        self.agent, self.sent = a, attach["parameters"] == "sent"
        self.memory = np.memmap(folder / "slot", np.float32, "w+", shape=16)
        slot = {} if self.sent else {"path": str(folder / "slot")}
        a.link.send("welcome", in_place=True, bytes=64, release=attach["release"], **slot)

    def read(self, start: int, count: int) -> list[float]:
        self.agent.link.send("read", bytes=4 + 4 * count, spans=[span(start, count)])
        _, blob = self.agent.expect("given")
        return (np.frombuffer(blob, np.float32) if self.sent else self.memory[: 1 + count])[1:].tolist()

    def write(self, start: int, values: list[float]) -> None:
        data = self.memory[: 1 + len(values)]
        data[1:] = values
        blob = data.tobytes() if self.sent else b""
        self.agent.link.send("write", blob, bytes=data.nbytes, spans=[span(start, len(values))])
        self.agent.expect("taken")


def span(start: int, count: int) -> dict[str, int]:
    return {"tensor": 0, "start": start, "count": count, "at": 4}


def model_of(library: str, values: Any) -> starling.Model:
    if library == "numpy":
        return starling.Arrays({"w": values})
    if library == "torch":
        return Module(torch.nn.ParameterList([torch.nn.Parameter(torch.from_numpy(values))]))
    import jax
    from starling.tree import Tree

    return Tree({"w": jax.numpy.array(values)})


@pytest.mark.parametrize("convert", [np.asarray, torch.from_numpy])
def test_views_cover_every_range_without_copying(convert: Any) -> None:
    base = np.arange(24).reshape(2, 3, 4)
    for array in (base, base.transpose(2, 0, 1), base[:, 1:, ::2], base[0, 0, 1, ...]):
        for start, stop in itertools.combinations(range(array.size + 1), 2):
            parts = [np.asarray(view) for view in views(convert(array), start, stop)]
            assert [x for part in parts for x in part.ravel()] == list(array.ravel()[start:stop])
            assert all(np.shares_memory(part, base) for part in parts)


@pytest.mark.parametrize("library", [name for name in ("numpy", "torch", "jax") if find_spec(name)])
@pytest.mark.parametrize("order", "CF")
@pytest.mark.parametrize("parameters", ["copied", "sent"])
def test_spans_pass_through_the_slot(library: str, order: str, parameters: str, tmp_path: pathlib.Path) -> None:
    def talk(a: Agent) -> None:
        slot = Slot(a, tmp_path)
        assert a.expect("step")[1] == b""
        a.go()
        a.expect("step")
        assert slot.read(3, 14) == list(range(3, 17))
        slot.write(4, [-1, -2, -3])
        a.go("changed", 1, spans=[span(4, 3)])
        assert a.expect("step")[0] == {"kind": "step", "steps": 0, "last": True}
        slot.write(99, [-4])
        a.go("stop", 1, spans=[span(99, 1)])
        assert a.expect("bye") == ({"kind": "bye", "done": True, "given": False}, b"")

    model = model_of(library, np.arange(100, dtype=np.float32).reshape(20, 5).copy(order))
    with agent(tmp_path, talk) as at, starling.session(model, parameters=parameters, socket=at) as mesh:
        mesh.state.add(other=torch.nn.Identity())
        assert mesh.step()
    assert np.asarray(model.read(0)).ravel().tolist() == [0, 1, 2, 3, -1, -2, -3, *range(7, 99), -4]
    assert not mesh.stopped, "samplers would be empty after close"


@pytest.mark.parametrize("file", ["fits", "small", "missing", "fails"])
def test_a_large_state_goes_to_the_file_of_the_agent(file, tmp_path):
    path, states = pathlib.Path("/dev/full") if file == "fails" else tmp_path / "state", []
    if file in ("fits", "small"):
        path.write_bytes(bytes(8 << 20))

    def talk(a):
        a.welcome(in_place=True)
        a.turn()
        a.expect("step")
        for request in {}, {"path": str(path), "bytes": (2 if file == "small" else 8) << 20}:
            a.link.send("save", **request)
            body, blob = a.expect("state")
            assert ("bytes" in body) == (file == "fits" and bool(request))
            states.append(blob or path.read_bytes()[: body["bytes"]])
        a.go("go", 1)
        a.turn("stop", 1)

    with agent(tmp_path, talk) as at, starling.session(torch.nn.Linear(2, 2), socket=at) as mesh:
        mesh.state.add(large=torch.nn.Linear(1024, 1024))
        mesh.step()
    assert len(states[0]) > 4 << 20
    assert states[1] == states[0]


def test_the_mapping_is_the_only_copy(tmp_path: pathlib.Path) -> None:
    def talk(a: Agent) -> None:
        a.welcome(in_place=True)
        a.turn()
        a.expect("step")
        a.tensor("weight")[0, 1] = 7
        a.go("changed", 1, spans=[span(1, 1)])
        a.turn("stop", 1)

    original = np.ones((2, 2), np.float32)
    references = sys.getrefcount(original)
    model = torch.nn.Linear(2, 2)
    model.weight.data = torch.from_numpy(original)
    with agent(tmp_path, talk) as at, starling.session(model, socket=at) as mesh:
        remaining = sys.getrefcount(original)
        assert remaining == references
        address, loss = model.weight.data_ptr(), model.weight.square().sum()
        assert mesh.step()
        assert (model.weight.data_ptr(), model.weight[0, 1]) == (address, 7)
        loss.backward()  # a graph that spans the turn stays usable


@pytest.mark.parametrize("end", ["gone", "silent", "interrupted"])
def test_the_last_turn_does_not_hang(end: str, tmp_path: pathlib.Path) -> None:
    def talk(a: Agent) -> None:
        a.welcome(in_place=True)
        a.turn()
        assert a.expect("step")[0]["last"]
        if end == "interrupted":
            signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)
        if end != "gone":
            with pytest.raises(ConnectionError):
                a.link.read()

    with agent(tmp_path, talk) as at:
        mesh = starling.session({"w": np.zeros(2, np.float32)}, parameters="shared", socket=at)
        if end == "interrupted":  # SIGINT itself is ignored in a background job
            handler = signal.signal(signal.SIGUSR1, signal.default_int_handler)
            with pytest.raises(KeyboardInterrupt):
                mesh.close()
            signal.signal(signal.SIGUSR1, handler)
        else:
            mesh.connection.link._socket.settimeout(0.05 if end == "silent" else None)
            mesh.close()


def test_a_failure_sends_its_state_without_a_last_turn(tmp_path: pathlib.Path) -> None:
    saved = []

    def talk(a: Agent) -> None:
        a.welcome(in_place=True)
        a.turn()
        saved.append(a.expect("bye")[1])

    with agent(tmp_path, talk) as at:
        mesh = starling.session(torch.nn.Linear(2, 2), parameters="shared", socket=at)
        mesh.state.add(average=torch.nn.Linear(64, 64))
        mesh.close(MemoryError())
    assert saved == [mesh.state.save()]


def test_a_failed_device_does_not_hide_the_error(tmp_path: pathlib.Path) -> None:
    def talk(a: Agent) -> None:
        slot = Slot(a, tmp_path)
        a.turn()
        assert a.expect("step")[0] == {"kind": "step", "steps": 0, "last": True, "abort": True}
        with pytest.raises(ConnectionError):
            slot.read(0, 1)

    model = {"w": np.zeros(2, np.float32)}
    with agent(tmp_path, talk) as at, pytest.raises(MemoryError), starling.session(model, socket=at):
        model.clear()
        raise MemoryError


@pytest.mark.slow
def test_a_group_broadcasts_only_changed_spans(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    average = torch.nn.Linear(600, 600)
    average.weight.data.fill_(5)
    state = State(Module(average))
    state.add(average=average)

    def talk(a: Agent) -> None:
        a.welcome(in_place=True)
        a.expect("step")
        a.link.send("restore", state.stream(), step=0)
        a.go()
        a.expect("step")
        a.tensor("weight").flat[2:4] = 7, 8
        a.go("changed", 1, spans=[span(2, 2)])
        a.expect("step")
        a.tensor("weight").flat[0] = 9  # and the agent fails before it reports that

    monkeypatch.setenv("GLOO_SOCKET_IFNAME", "lo0" if sys.platform == "darwin" else "lo")
    with agent(tmp_path, talk) as at:
        command = [*python("torch"), SCRIPTS / "replica.py", str(tmp_path), at]
        ranks = [subprocess.Popen([*command, rank], stdout=subprocess.PIPE, text=True) for rank in "01"]
        try:
            first, second = (rank.communicate(timeout=120)[0].splitlines() for rank in ranks)
        finally:
            for rank in ranks:
                rank.kill()
    assert first == ["[5.0]", "True [0, 0, 7, 8, 0, 0]", "True [9, 0, 7, 8, 0, 0]"]
    assert second == ["[5.0]", "True [1, 1, 7, 8, 1, 1]", "True [9, 0, 7, 8, 0, 0]"]
