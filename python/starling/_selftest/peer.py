"""The training script of one peer: python -m starling._selftest.peer PEER DEVICE first|second [MODULE...]

It takes part in all runs of a device, one after another, because importing PyTorch takes longer than a run. It records
its tensors for the checks, and the name of the check that it is working for in the file PEER.doing.
"""

from __future__ import annotations

import pathlib
import sys
import time
from importlib import import_module
from typing import Any

import numpy as np
import torch
from torch import nn

from .._loops.ranges import steps
from ..pytorch import wrap
from . import hardware, reading, sharing
from .checks import mixing, settled
from .plan import BLOCK, CHECKED, PEERS, POLL, READING, SHARED, TIMED, Run, Values, receive, records_in, save

RATE = 0.5  # high, so that a few steps change each tensor by much more than 16 bits round away
SHIFT = 0.125
ATTEMPTS = {"dpsgd": 1, "trickle": 100}  # after which peers that still differ stop mixing
WIDTH, LAYERS = 256, 4  # of the model whose steps are timed
BATCHES = [2**i for i in range(15)]  # it gets the first size with which a step takes STEP_TIME
STEP_TIME = 0.005
REPEATS, STEPS = 5, 10


class Peer:
    """One peer of one run."""

    def __init__(self, name: str, life: str, run: Run, device: torch.device) -> None:
        self.name, self.life, self.run, self.device = name, life, run, device
        self.dtype = hardware.half_type(device) if run.kind == "16-bit" else torch.float32
        self.folder = pathlib.Path(run.folder(name))
        self.records = records_in(pathlib.Path(), run)

    def doing(self, check: str) -> None:
        """Name the check that fails if this process does."""
        pathlib.Path(f"{self.name}.doing").write_text(f"{check} {self.run.recipe} {self.run.kind}")

    def join(self, trainer: Trainer) -> Any:
        """Attach to this peer's agent, and return the mesh."""
        socket = str(receive(self.folder, f"agent-{self.life}")["socket"])
        optimizer: Any = wrap(trainer.optimizer, trainer.model, socket=socket)
        return optimizer.mesh

    def record(self, name: str, values: Values) -> None:
        """Save values for the checks."""
        save(self.folder, name, values)

    def meet(self, name: str, values: Values) -> list[Values]:
        """Record values, and return those of both peers once the other one has done the same."""
        self.record(name, values)
        return [receive(pathlib.Path(self.run.folder(peer)), name) for peer in PEERS]


class Trainer:
    """A model with its optimizer and one batch."""

    def __init__(self, model: nn.Module, part: nn.Module, x: torch.Tensor, y: torch.Tensor, rate: float) -> None:
        """Only part is trained."""
        self.model, self._part, self._x, self._y = model, part, x, y
        self.optimizer = torch.optim.SGD(model.parameters(), rate, momentum=0.5, weight_decay=0.1)

    def train(self, count: int) -> None:
        """Take steps."""
        for _ in range(count):
            self.optimizer.zero_grad()
            (self._part(self._x) - self._y).square().mean().backward()
            self.optimizer.step()

    def time(self, count: int) -> float:
        """Take steps and return their mean duration, waiting for the device only before and after them all."""
        weight = next(self.model.parameters())
        weight[0, 0].item()  # this waits on any backend
        began = time.perf_counter()
        self.train(count)
        weight[0, 0].item()
        return (time.perf_counter() - began) / count

    def idle(self, count: int) -> None:
        """Take steps at a rate of zero, in which only mixes change the model."""
        group = self.optimizer.param_groups[0]
        rate, group["lr"] = group["lr"], 0.0
        for _ in range(count):
            self.optimizer.step()
        group["lr"] = rate

    def shift(self) -> None:
        """Take a step that moves all trained weights alike. A few exchanges of trickle can convey such a change."""
        for p in self._part.parameters():
            p.data.add_(SHIFT)
        self.idle(1)

    def weights(self) -> Values:
        """Return the averaged tensors."""
        return {name: _array(t) for name, t in self.model.state_dict().items() if t.is_floating_point()}

    def state(self, step: int) -> Values:
        """Return what else a restart must keep."""
        state: Values = {"the step": np.array(step)}
        for name, p in self.model.named_parameters():
            state[f"the device of {name}"] = np.array(str(p.device))
            if (momentum := self.optimizer.state.get(p, {}).get("momentum_buffer")) is not None:
                state[f"the momentum of {name}"] = _array(momentum)
                state[f"the device of the momentum of {name}"] = np.array(str(momentum.device))
        return state


def _array(t: torch.Tensor) -> Any:
    return t.detach().cpu().float().numpy().copy()


def small(peer: Peer, reference: bool = False) -> Trainer:
    """Return the model that is checked, or the same values in float32 on the CPU. Most tensors have an odd size."""
    torch.manual_seed(0)

    def place(value: Any) -> Any:
        value = value.to(peer.dtype)
        return value.float() if reference else value.to(peer.device)

    def part() -> nn.Module:
        norm = nn.BatchNorm1d(15, momentum=0.5)
        return nn.Sequential(nn.Linear(9, 15, bias=False), norm, nn.Tanh(), nn.Linear(15, 3))

    model, x = place(nn.ModuleDict({name: part() for name in PEERS})), torch.randn(32, 9)
    return Trainer(model, model[peer.name], place(x + 1), place(x[:, :3] + 1), RATE)


def first_life(peer: Peer) -> None:
    """Train for less than a block, mix without learning, and move the model to the host before the mesh closes."""
    peer.doing("training")
    reference = small(peer, reference=True)
    peer.record("start", reference.weights())
    reference.train(BLOCK - 1)
    peer.record("reference", reference.weights())
    del reference  # or the mesh would find it and save it
    trainer = small(peer)
    with peer.join(trainer) as mesh:
        peer.record("joined", trainer.weights())
        trainer.train(BLOCK - 1)
        peer.meet("trained", trainer.weights())
        peer.doing("mixing")
        trainer.idle(1)
        settle(peer, trainer, mesh)
        peer.record("mixed", trainer.weights())
        trainer.idle(2 * BLOCK)
        peer.meet("later", trainer.weights())
        mixing(peer.run, peer.records)  # after a fault, the later runs could wait for mixes in vain
        peer.doing("ending")
        trainer.shift()
        peer.record("moved-state", trainer.state(mesh.steps))
        trainer.model.cpu()
        peer.meet("unmixed", trainer.weights())
    peer.meet("moved", trainer.weights())


def pass_blocks(mesh: Any) -> None:
    """Let the agent mix after some blocks without training. On a slow device, trickle exchanges only after many."""
    for _ in range(8):
        mesh.push(steps=BLOCK)
        mesh.pull()
        time.sleep(POLL)  # trickle does not wait for the network


def settle(peer: Peer, trainer: Trainer, mesh: Any) -> None:
    """Take steps until the peers are close, or up to a limit. Both decide alike, and not by the time."""
    for i in range(ATTEMPTS[peer.run.recipe]):
        peer.meet(f"attempt-{i}", trainer.weights())
        if settled(peer.records, f"attempt-{i}"):
            return
        pass_blocks(mesh)


def second_life(peer: Peer) -> None:
    """Resume, and train until the run's clock ends."""
    peer.doing("resuming")
    trainer = small(peer)
    with peer.join(trainer) as mesh:
        peer.record("resumed-state", trainer.state(mesh.steps))
        peer.meet("resumed", trainer.weights())
        receive(peer.folder, "linked-second")  # min_peers does not hold a peer that has resumed
        peer.doing("ending")
        for _ in steps(mesh.steps + 3 * BLOCK + 2):
            trainer.train(1)
            time.sleep(2 * POLL)  # the agents' messages take time
    trainer.model.cpu()
    peer.meet("ended", trainer.weights())


def overhead(peer: Peer) -> None:
    """Time one loop without and with an agent. Both peers run each at once, because they share the device."""
    peer.doing("overhead")
    torch.manual_seed(0)
    model = nn.Sequential(*(layer for _ in range(LAYERS) for layer in (nn.Linear(WIDTH, WIDTH), nn.Tanh())))
    model.to(peer.device)
    torch.manual_seed(PEERS.index(peer.name))
    for batch in BATCHES:
        x, y = torch.randn(2, batch, WIDTH).to(peer.device)
        trainer = Trainer(model, model, x, y, 0.01)
        both = peer.meet(f"batch-{batch}", {"seconds": np.array(min(trainer.time(1) for _ in range(3)))})
        if min(values["seconds"] for values in both) >= STEP_TIME:
            break

    def measure(label: str) -> Any:
        times = []
        for i in range(1 + REPEATS):
            peer.meet(f"{label}-{i}", {})
            times.append(trainer.time(STEPS))
        return np.array(times[1:])  # the first loop warms up

    alone = measure("alone")
    with peer.join(trainer):
        peer.meet("seconds", {"alone": alone, "joined": measure("joined")})


def main(name: str, place: str, life: str, *modules: str) -> None:
    """Take part in all runs of one life."""
    for module in modules:
        import_module(module)
    torch.set_num_threads(1)
    device = torch.device(place)
    hardware.select(device)
    pathlib.Path(f"{name}.type").write_text(str(hardware.half_type(device)).rpartition(".")[2])
    for run in CHECKED:
        (first_life if life == "first" else second_life)(Peer(name, life, run, device))
    for run in TIMED if life == "second" else ():
        overhead(Peer(name, life, run, device))
    if life == "second":
        peer = Peer(name, life, READING, device)
        peer.doing("reading")
        peer.record("errors", reading.errors(device, peer.folder))
    for run in SHARED if life == "second" else ():  # last, because --loss patches PyTorch for the rest of the process
        peer = Peer(name, life, run, device)
        peer.doing("sharing")
        sharing.train(run, peer.folder, device)


if __name__ == "__main__":
    main(*sys.argv[1:])
