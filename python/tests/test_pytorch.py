"""PyTorch models in a mesh whose other peers are played by the tests."""

from __future__ import annotations

import logging
import pathlib
import signal
import threading
from typing import Any

import pytest
import starling
import torch
from agent import Agent, agent
from torch import nn


class Net(nn.Module):
    """A model with a tensor of every sort."""

    def __init__(self) -> None:
        super().__init__()
        self.body = nn.Linear(2, 2)
        self.norm = nn.BatchNorm1d(2)
        self.head = nn.Linear(2, 2, bias=False)
        self.head.weight = self.body.weight
        self.frozen = nn.Parameter(torch.ones(2), requires_grad=False)
        self.register_buffer("mask", torch.tensor([0.0, -torch.inf]))
        self.register_buffer("cache", torch.ones(2), persistent=False)

    def forward(self, x: Any) -> Any:
        return self.head(self.norm(self.body(x))) * self.frozen


def train(model: nn.Module, optimizer: torch.optim.Optimizer) -> None:
    optimizer.zero_grad()
    model(torch.tensor([[1.0, 2.0], [3.0, 5.0]])).square().sum().backward()
    optimizer.step()


def begin(model: nn.Module, at: str, **options: Any) -> Any:
    torch.manual_seed(1)
    return starling.wrap(torch.optim.Adam(model.parameters(), 0.1), model, socket=at, **options)


@pytest.mark.parametrize("where", ["shared", "copied"])
def test_parameters_are_exchanged(where: str, tmp_path: pathlib.Path) -> None:
    model = Net()

    def talk(a: Agent) -> None:
        attach = a.welcome()
        policies = {t["name"]: t["policy"] for t in attach["tensors"]}
        assert policies == {
            "frozen": "frozen",
            "mask": "keep",
            "body.weight": "average",
            "body.bias": "average",
            "norm.weight": "average",
            "norm.bias": "average",
            "norm.num_batches_tracked": "maximum",
            "norm.running_mean": "average",
            "norm.running_var": "variance",
        }
        a.turn()
        a.expect("step")
        if where == "copied":
            a.link.send("give")
            a.expect("given")
        assert a.tensor("norm.num_batches_tracked") == 1
        a.tensor("body.bias")[:] = 7, 8
        a.go("changed", 1)
        a.expect("bye")

    with agent(tmp_path, talk) as at:
        optimizer = begin(model, at, parameters=where)
        train(model, optimizer)
        assert model.body.bias.tolist() == [7, 8]
        assert model.head.weight is model.body.weight
        optimizer.mesh.close()


def test_without_shared_memory(tmp_path: pathlib.Path, caplog: pytest.LogCaptureFixture) -> None:
    def full(a: Agent) -> None:
        a.expect("attach")
        a.link.send("error", code="memory", text="no room in /dev/shm")

    def apart(a: Agent) -> None:
        a.expect("attach")
        a.link.send("welcome", bytes=64, offsets=[0], path=str(tmp_path / "elsewhere"))

    def talk(a: Agent) -> None:
        assert a.welcome()["parameters"] == "sent"
        _, blob = a.expect("step")
        a.go("changed", blob=blob[4:8] + blob[4:])
        a.expect("bye")

    with agent(tmp_path, full, talk, apart, talk) as at:
        for why in ("no room in /dev/shm", "No such file or directory"):
            model = nn.Linear(2, 1, bias=False)
            last = model.weight[0, 1].item()
            starling.session(model, socket=at).close()
            assert model.weight.tolist() == [[last, last]]
            assert f"through the socket, which is slower: {why}" in caplog.text.replace("[Errno 2] ", "")


def test_what_is_replaced_moves_back(tmp_path: pathlib.Path) -> None:
    def talk(a: Agent) -> None:
        a.welcome()
        a.turn()
        a.expect("step")
        assert a.tensor("bias").tolist() == [3, 4]
        a.go()
        a.expect("bye")

    with agent(tmp_path, talk) as at:
        model = nn.Linear(2, 2)
        mesh = starling.session(model, socket=at)
        model.bias.data = torch.tensor([3.0, 4.0])
        mesh.step()
        model.bias.data = torch.zeros(3)
        with pytest.raises(RuntimeError, match=r'"bias" has the shape \[3\] now and had \[2\] when starling got'):
            mesh.step()
        model.bias.data = torch.zeros(2)
        model.half()
        with pytest.raises(RuntimeError, match='"weight" is float16 on cpu now: move and convert the model before'):
            mesh.step()
        mesh.close()


def test_other_layers(tmp_path: pathlib.Path) -> None:
    def talk(a: Agent) -> None:
        a.welcome()
        a.turn()
        a.turn(step=1)
        a.expect("bye")

    with agent(tmp_path, talk) as at:
        model = nn.Sequential(nn.Linear(2, 2), nn.ReLU(), nn.Linear(2, 2))
        mesh = starling.session(model, socket=at)
        model[1] = nn.Tanh()  # has nothing to learn
        mesh.step()
        before = model[2]
        model[2] = nn.Linear(2, 3)
        with pytest.raises(RuntimeError, match=r'^"2.weight" is another .* call starling below the line that replaces'):
            mesh.step()
        model[2] = before
        model[0].bias = nn.Parameter(torch.zeros(2))
        with pytest.raises(RuntimeError, match=r'^"0.bias" is another parameter'):
            mesh.step()
        mesh.close()


@pytest.mark.parametrize("where", ["shared", "copied"])
def test_what_was_frozen_is_trained(where: str, tmp_path: pathlib.Path) -> None:
    def talk(a: Agent) -> None:
        a.welcome()
        a.turn()
        if where == "copied":
            a.expect("step")
            a.link.send("give")
        assert a.expect("bye")[0]["code"] == "model", "it would fail again"

    model = Net()
    with agent(tmp_path, talk) as at, pytest.raises(RuntimeError, match=r'pass policies=\{"frozen": "average"\}'):
        with starling.session(model, socket=at, parameters=where) as mesh:
            model.frozen.requires_grad = True
            mesh.step()


def test_peers_draw_other_batches(tmp_path: pathlib.Path) -> None:
    def peer(name: str, step: int) -> Any:
        def talk(a: Agent) -> None:
            a.welcome(peer=name)
            a.turn(step=step)
            a.turn(step=step + 1)
            a.expect("bye")

        return talk

    drawn = []
    with agent(tmp_path, peer("a", 0), peer("a", 0), peer("b", 0), peer("a", 9)) as at:
        for _ in range(4):
            torch.manual_seed(0)
            with starling.session(nn.Linear(2, 2), socket=at) as mesh:
                mesh.step()
                drawn.append(torch.randperm(1000).tolist())
    assert drawn[0] == drawn[1]
    assert drawn[0] not in drawn[2:]
    assert drawn[2] != drawn[3]


def test_what_other_peers_never_learn_of(tmp_path: pathlib.Path, caplog: pytest.LogCaptureFixture) -> None:
    def talk(a: Agent) -> None:
        a.welcome()
        a.turn()
        a.expect("bye")

    model, temperature = nn.Linear(2, 2), nn.Parameter(torch.ones(1))
    with agent(tmp_path, talk) as at:
        optimizer = starling.wrap(torch.optim.SGD([*model.parameters(), temperature], 0.1), model, socket=at)
        train(model, torch.optim.SGD(model.parameters(), 0.1))
        starling.pytorch.leave(optimizer.mesh)
    assert [r.message.partition(":")[0] for r in caplog.records] == [
        "the optimizer trains 1 tensor that is not in the model, and other peers never learn of it",
        "no step of this script has reached Starling",
    ]


def test_optimizer_and_scheduler_continue(tmp_path: pathlib.Path) -> None:
    states = []

    def first(a: Agent) -> None:
        a.welcome()
        a.turn()
        a.turn(step=1)
        states.append(a.expect("bye")[1])

    def second(a: Agent) -> None:
        a.welcome()
        a.expect("step")
        a.link.send("restore", states[0], step=1)
        a.go("changed", 1)
        a.expect("bye")

    with agent(tmp_path, first, second) as at:
        for life in range(2):
            model = nn.Linear(2, 1)
            optimizer = begin(model, at)
            scheduler = torch.optim.lr_scheduler.StepLR(optimizer, 1)
            optimizer.mesh.state.add(scheduler=scheduler)
            if life == 0:
                train(model, optimizer)
                scheduler.step()
            assert scheduler.last_epoch == 1
            assert optimizer.state[model.bias]["step"] == 1
            optimizer.mesh.close()


def test_what_was_edited_since(tmp_path: pathlib.Path, caplog: pytest.LogCaptureFixture) -> None:
    states = [b""]

    def talk(a: Agent) -> None:
        a.welcome()
        a.expect("step")
        a.link.send("restore", states[-1], step=1)
        a.go()
        a.turn(step=1)
        states.append(a.expect("bye")[1])

    def rate(optimizer: Any) -> float:
        train(model, optimizer)
        optimizer.mesh.close()
        rate: float = optimizer.param_groups[0]["lr"]
        return rate

    with agent(tmp_path, *4 * [talk]) as at:
        model = nn.Linear(2, 2)
        assert rate(starling.wrap(torch.optim.Adam(model.parameters(), 0.1), model, socket=at)) == 0.1
        optimizer = starling.wrap(torch.optim.Adam(model.parameters(), 0.01), model, socket=at)
        assert optimizer.state[model.bias]["step"] == 1
        optimizer.param_groups[0]["lr"] = 0.02  # by the loop, which is no edit
        assert rate(optimizer) == 0.02
        optimizer = starling.wrap(torch.optim.Adam(model.parameters(), 0.01), model, socket=at)
        assert rate(optimizer) == 0.02
        groups = [{"params": [model.weight]}, {"params": [model.bias]}]
        assert rate(starling.wrap(torch.optim.Adam(groups, 0.01), model, socket=at)) == 0.01
    assert [r.message.partition(":")[0] for r in caplog.records] == [
        "lr was edited",
        "what was saved of the optimizer does not fit any more, and it starts anew",
    ]


def test_a_compiled_step(tmp_path: pathlib.Path, caplog: pytest.LogCaptureFixture) -> None:
    def talk(a: Agent) -> None:
        a.welcome()
        a.turn()
        a.expect("step")
        a.link.send("save")
        a.expect("state")
        a.go(step=1)
        a.expect("bye")

    with agent(tmp_path, talk) as at:
        model = nn.Linear(2, 2)
        optimizer = begin(model, at)
        model(torch.ones(2)).sum().backward()

        def step() -> None:
            optimizer.step()

        if hasattr(torch, "compiler"):  # not before PyTorch 2.1
            step = torch.compile(step, backend="eager")
        step()
        optimizer.mesh.close()
    assert "cannot be saved" not in caplog.text


class Shell:
    """A scheduler as accelerate wraps it."""

    def __init__(self, scheduler: Any) -> None:
        self.scheduler = scheduler
        self.state_dict, self.load_state_dict = scheduler.state_dict, scheduler.load_state_dict
        self.get_last_lr = scheduler.get_last_lr


@pytest.mark.parametrize("wrapped", [False, True])
@pytest.mark.filterwarnings("ignore")  # of PyTorch, about its own schedulers
def test_learning_rates_follow_their_schedule(wrapped: bool, caplog: pytest.LogCaptureFixture) -> None:
    schedulers = torch.optim.lr_scheduler

    def rate(steps: int, saved: list[bytes], kept: bool, lr: float = 0.1) -> float:
        """Train as one life of a script."""
        model = nn.Linear(2, 2)
        optimizer = torch.optim.SGD(model.parameters(), lr, momentum=0.9)
        state = starling.mesh.State(starling.pytorch.Module(model))
        state.add(optimizer=optimizer)
        state.restore(saved[-1])
        warm = schedulers.LinearLR(optimizer, 0.1, total_iters=4)
        scheduler = schedulers.SequentialLR(optimizer, [warm, schedulers.CosineAnnealingLR(optimizer, 8)], [4])
        if kept:
            state.add(scheduler=Shell(scheduler) if wrapped else scheduler)
        for _ in range(steps):
            train(model, optimizer)
            scheduler.step()
        saved.append(state.save())
        last: float = optimizer.param_groups[0]["lr"]
        return last

    at_once = rate(8, [b""], kept=True)
    assert 0.02 < at_once < 0.08
    saved = [b""]
    assert rate(6, saved, kept=True) == rate(6, [b""], kept=False)
    assert rate(2, saved, kept=True) == pytest.approx(at_once)
    assert rate(8, saved, kept=False) == pytest.approx(at_once), "one that was not added begins anew"
    assert not caplog.records


def test_what_cannot_be_saved(caplog: pytest.LogCaptureFixture) -> None:
    class Part:
        def __init__(self, state: Any) -> None:
            self.state = state

        def state_dict(self) -> Any:
            return self.state

        def load_state_dict(self, state: Any) -> None:
            self.state = state

    state = starling.mesh.State(starling.pytorch.Module(nn.Linear(2, 2)))
    state.add(count=Part(1), function=Part(pytest.approx), lock=Part(threading.Lock()))
    saved = state.save()
    assert [r.message.partition(" cannot be saved")[0] for r in caplog.records] == ["the function", "the lock"]
    assert state.save() == saved
    count = Part(0)
    state.add(count=count)
    state.restore(saved)
    assert count.state == 1


def test_a_state_that_cannot_be_read(caplog: pytest.LogCaptureFixture) -> None:
    state = starling.mesh.State(starling.pytorch.Module(nn.Linear(2, 2)))
    state.restore(b"of another program")
    assert state.save() == b""
    assert "what was saved beside the parameters cannot be read" in caplog.text


def test_a_schedule_that_was_edited(caplog: pytest.LogCaptureFixture) -> None:
    state = b""
    for rate in (0.1, 0.2):
        model = nn.Linear(2, 2)
        optimizer = torch.optim.SGD(model.parameters(), rate)
        saved = starling.mesh.State(starling.pytorch.Module(model))
        saved.add(optimizer=optimizer)
        saved.restore(state)
        saved.add(scheduler=torch.optim.lr_scheduler.StepLR(optimizer, 1))
        state = saved.save()
    assert optimizer.param_groups[0]["lr"] == 0.1
    assert "lr was edited to [0.2] and is still [0.1]: the scheduler that was saved goes on" in caplog.text


def test_one_model_of_a_process(tmp_path: pathlib.Path) -> None:
    def talk(a: Agent) -> None:
        a.welcome()
        a.turn()
        a.turn(step=1)
        a.expect("bye")

    with agent(tmp_path, talk, talk, talk) as at:
        first, second = nn.Linear(2, 2), nn.Linear(2, 2)
        optimizer = begin(first, at)
        train(first, optimizer)
        another = begin(second, at)  # as in a cell of a notebook that runs again
        train(second, another)
        with pytest.raises(RuntimeError, match="to train several, give starling.session one module with all"):
            train(first, optimizer)
        with pytest.raises(RuntimeError, match="another model or optimizer of this process is in the run"):
            starling.session(nn.Linear(2, 3), socket=at)
        another = starling.wrap(another, second, socket=at)  # only its last line runs again
        train(second, another)
        another.mesh.close()


def test_the_end_of_the_run(tmp_path: pathlib.Path, caplog: pytest.LogCaptureFixture) -> None:
    def talk(a: Agent) -> None:
        a.welcome()
        a.turn(data={"shards": [1], "of": 2, "batch": 1})
        a.turn("stop", 1, why="steps")
        a.expect("log")
        a.expect("bye")

    with agent(tmp_path, talk) as at:
        model = nn.Linear(2, 2)
        optimizer = begin(model, at)
        sampler = starling.DistributedSampler(10)
        assert len(list(sampler)) == len(sampler) == 5
        train(model, optimizer)
        final = model.weight.tolist()
        train(model, optimizer)
        assert model.weight.tolist() == final
        assert list(sampler) == []
        assert "the run is over (it has reached train.stop.steps)" in caplog.text
        optimizer.mesh.log(accuracy=0.5)
        optimizer.mesh.close()


def test_an_agent_that_dies_and_comes_back(
    tmp_path: pathlib.Path, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(starling.mesh, "PAUSE", 0)

    def first(a: Agent) -> None:
        a.welcome()
        a.turn()
        a.expect("step")

    def second(a: Agent) -> None:
        a.welcome()
        a.turn("changed", 5)
        a.turn("changed", 6)
        a.expect("bye")

    with agent(tmp_path, first, second) as at:
        mesh = starling.session(nn.Linear(2, 2), socket=at)
        assert not mesh.step()
        assert "this trains alone until it is back" in caplog.text
        assert mesh.step()
        assert mesh.steps == 6
        mesh.close()


def test_a_turn_that_is_interrupted(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def first(a: Agent) -> None:
        a.welcome()
        a.turn()
        a.expect("step")  # whose answer nobody would read

    def second(a: Agent) -> None:
        assert a.welcome()["resumed"] == 0
        a.expect("step")
        a.link.send("restore", b"older than what is there", step=0)
        a.go("changed", 1)
        a.turn(step=2)
        a.expect("bye")

    with agent(tmp_path, first, second) as at:
        model = nn.Linear(2, 2)
        optimizer = begin(model, at)
        with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
            patch.setattr(optimizer.mesh.connection.link, "read", lambda *_: signal.raise_signal(signal.SIGINT))
            train(model, optimizer)
        train(model, optimizer)
        assert optimizer.mesh.steps == 2
        assert optimizer.state[model.bias]["step"] == 2
        optimizer.mesh.close()


def test_alone(caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("STARLING_SOCKET", raising=False)
    wrapped, plain = nn.Linear(2, 2), nn.Linear(2, 2)
    plain.load_state_dict(wrapped.state_dict())
    for model, optimizer in (
        (wrapped, starling.wrap(torch.optim.SGD(wrapped.parameters(), 0.1), wrapped)),
        (plain, torch.optim.SGD(plain.parameters(), 0.1)),
    ):
        for _ in range(3):
            train(model, optimizer)
    assert torch.equal(wrapped.weight, plain.weight)
    assert [r.message for r in caplog.records if r.levelno >= logging.WARNING] == [
        "no agent: this trains alone; to join a run, call starling.start() first, or run starling exec -- python3 train.py"
    ]


@pytest.mark.filterwarnings("error")
def test_schedulers_from_before_and_after(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("STARLING_SOCKET", raising=False)
    model = nn.Linear(2, 2)
    optimizer = torch.optim.SGD(model.parameters(), 0.4)
    before = torch.optim.lr_scheduler.StepLR(optimizer, 1, gamma=0.5)
    optimizer = starling.wrap(optimizer, model)
    after = torch.optim.lr_scheduler.StepLR(optimizer, 1, gamma=0.5)
    train(model, optimizer)
    before.step()
    after.step()
    assert optimizer.param_groups[0]["lr"] == 0.1


def test_mistakes_name_their_cure(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    model = nn.Linear(2, 2)
    with pytest.raises(ValueError, match=r"make it from model.parameters\(\)"):
        starling.wrap(torch.optim.SGD(nn.Linear(2, 2).parameters(), 0.1), model)
    with pytest.raises(ValueError, match=r'no tensor is called "haed.\*": there are weight, bias$'):
        starling.session(model, policies={"haed.*": "keep"})
    with pytest.raises(ConnectionError, match="start it with starling up, or unset STARLING_SOCKET"):
        starling.session(model, socket=str(tmp_path / "nobody"))
    with pytest.raises(TypeError, match='tensor "weight" is torch.complex64'):
        starling.session(nn.Linear(2, 2, dtype=torch.complex64))
    monkeypatch.setenv("WORLD_SIZE", "2")
    with pytest.raises(RuntimeError, match="call torch.distributed.init_process_group before"):
        starling.session(model)
