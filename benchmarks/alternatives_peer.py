"""The training loop of alternatives.py: alternatives_peer.py FOLDER RANK

The loop reads the run from FOLDER/run, starts at the time in FOLDER/start, and saves snapshots of its model in
FOLDER/RANK until it is killed.
"""

from __future__ import annotations

import itertools
import json
import pickle
import random
import sys
import time
from pathlib import Path
from typing import Any, NamedTuple

from agents import ROOT, json_lines

sys.path.insert(0, str(ROOT / "python"))
sys.path.insert(0, str(ROOT / "python/examples"))

import mnist
import torch
from alternatives_systems import JOIN
from alternatives_task import BATCH, PEERS, Run, delay
from torch.nn.functional import cross_entropy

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
        (folder / "draft").write_bytes(pickle.dumps(tuple(self)))
        (folder / "draft").rename(folder / f"{self.steps:09}.snapshot")


class Evaluator:
    """Scores snapshots on the first test images."""

    def __init__(self, data: Path) -> None:
        torch.set_num_threads(1)
        self._model = mnist.network().eval()
        images, labels = mnist.read(data, "t10k")[:TEST_IMAGES]
        self._chunks = list(zip(images.split(CHUNK), labels.split(CHUNK)))

    def reaches(self, snapshot: Snapshot, target: float) -> bool:
        """Report whether the accuracy is at least target. It stops at the chunk that rules this out."""
        self._model.load_state_dict({name: torch.from_numpy(array) for name, array in snapshot.state.items()})
        with torch.no_grad():
            errors = (int((self._model(images).argmax(1) != labels).sum()) for images, labels in self._chunks)
            return all((TEST_IMAGES - total) / TEST_IMAGES >= target for total in itertools.accumulate(errors))


def snapshots(folder: Path) -> list[Path]:
    """Return a peer's snapshot files, oldest first."""
    return sorted(folder.glob("*.snapshot"))


def load(path: Path) -> Snapshot:
    """Read a snapshot file."""
    return Snapshot(*pickle.loads(path.read_bytes()))


def main(folder: Path, rank: int) -> None:
    run, home = Run(**json.loads((folder / "run").read_text())), folder / str(rank)
    torch.set_num_threads(1)
    torch.manual_seed(run.seed)
    model = mnist.network()
    images, labels = (tensor[rank::PEERS].clone() for tensor in mnist.read(Path(run.data), "train").tensors)
    batches, pauses = torch.Generator().manual_seed(run.seed * PEERS + rank), random.Random(run.seed * PEERS + rank)
    # PyTorch prepares its kernels in the first step, which is not to be timed.
    cross_entropy(mnist.network()(images[:BATCH]), labels[:BATCH]).backward()  # type: ignore[no-untyped-call]
    member = JOIN[run.system](model, run, rank, folder)

    (home / "ready").touch()
    while not (start := json_lines(folder / "start")):
        member.idle()
        time.sleep(0.002)
    due = MIN_SPACING
    for steps in itertools.count(1):
        batch = torch.randint(len(labels), (BATCH,), generator=batches)
        member.optimizer.zero_grad()
        loss = cross_entropy(member.model(images[batch]), labels[batch])
        time.sleep(delay(run.scenario, rank, pauses))
        loss.backward()  # type: ignore[no-untyped-call]
        if run.system == "starling":
            member.optimizer.mesh.log(loss=loss.item())
        member.optimizer.step()
        seconds = time.monotonic() - start[0]
        if seconds >= due:
            Snapshot(seconds, steps, {name: t.numpy() for name, t in model.state_dict().items()}).save(home)
        while due <= seconds:
            due += max(MIN_SPACING, SPACING * due)


if __name__ == "__main__":
    main(Path(sys.argv[1]), int(sys.argv[2]))
