"""The training loop of the benchmark, and the evaluation of its snapshots."""

from __future__ import annotations

import itertools
import pickle
import random
import time
from pathlib import Path
from typing import Any, NamedTuple

import mnist
import torch
from torch.nn.functional import cross_entropy

from benchmarks.alternatives.systems import JOIN
from benchmarks.alternatives.task import BATCH, PEERS, Run, delay
from benchmarks.common.agents import json_lines

TOTAL = 1_000_000  # steps of the script, which no run reaches
TEST_IMAGES = 2000
CHUNK = 250  # test images in one forward pass
SPACING = 0.04  # between snapshots, relative to the time since the start
MIN_SPACING = 0.1  # seconds


class Snapshot(NamedTuple):
    """A peer's model after a step."""

    seconds: float  # since the start
    steps: int
    state: dict[str, Any]

    def save(self, folder: Path) -> None:
        """Write a file that appears only when it is complete."""
        (folder / "draft").write_bytes(pickle.dumps(self))
        (folder / "draft").rename(folder / f"{self.steps:09}.snapshot")


def snapshots(folder: Path, start: int = 0) -> list[Snapshot]:
    """Return a peer's snapshots from an index on, oldest first."""
    return [pickle.loads(path.read_bytes()) for path in sorted(folder.glob("*.snapshot"))[start:]]


class Task:
    """The data. Peers are forked from the process that holds it, so that a run neither reads it nor imports PyTorch."""

    def __init__(self, data: Path) -> None:
        torch.set_num_threads(1)
        self._train = mnist.read(data, "train")
        images, labels = mnist.read(data, "t10k")[:TEST_IMAGES]
        self._test = list(zip(images.split(CHUNK), labels.split(CHUNK)))
        self._scored = mnist.network().eval()
        torch.optim.SGD(self._scored.parameters(), lr=0)  # the first optimizer imports much more of PyTorch

    def reaches(self, snapshot: Snapshot, target: float) -> bool:
        """Report whether the accuracy is at least target. It stops at the chunk that rules this out."""
        self._scored.load_state_dict({name: torch.from_numpy(array) for name, array in snapshot.state.items()})
        with torch.no_grad():
            errors = (int((self._scored(images).argmax(1) != labels).sum()) for images, labels in self._test)
            return all((TEST_IMAGES - total) / TEST_IMAGES >= target for total in itertools.accumulate(errors))

    def train(self, run: Run, rank: int, folder: Path) -> None:
        """Join, wait for the start time in folder/start, and save snapshots in folder/rank until killed."""
        home, seed = folder / str(rank), run.seed * PEERS + rank
        images, labels = self._train[rank::PEERS]
        batches, pauses = torch.Generator().manual_seed(seed), random.Random(seed)
        # PyTorch prepares its kernels in the first step, which is not to be timed.
        torch.autograd.backward(cross_entropy(mnist.network()(images[:BATCH]), labels[:BATCH]))
        torch.manual_seed(run.seed)
        model = mnist.network()
        member = JOIN[run.system](model, run, rank, folder)

        (home / "ready").touch()
        while not (start := json_lines(folder / "start")):
            member.idle()
            time.sleep(0.002)
        due = MIN_SPACING
        for steps, _ in enumerate(member.steps(TOTAL), 1):
            batch = torch.randint(len(labels), (BATCH,), generator=batches)
            member.optimizer.zero_grad()
            loss = cross_entropy(member.model(images[batch]), labels[batch])
            time.sleep(delay(run.scenario, rank, pauses))
            torch.autograd.backward(loss)
            if run.system == "starling":
                member.optimizer.mesh.log(loss=loss.item())
            member.optimizer.step()
            seconds = time.monotonic() - start[0]
            if seconds >= due:
                Snapshot(seconds, steps, {name: t.numpy() for name, t in model.state_dict().items()}).save(home)
            while due <= seconds:
                due += max(MIN_SPACING, SPACING * due)
