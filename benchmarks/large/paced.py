"""The training loop of the benchmark: python3 -m benchmarks.large.paced PARAMETERS MOMENTS SECONDS MODE

A step adds noise to every parameter and sleeps for the rest of its time, like a loop that waits for a GPU. The agent's
turn comes on top. The loop appends a line to the file "steps" for each step, until the file "stop" exists.
"""

from __future__ import annotations

import json
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import starling

from benchmarks.common.agents import memory

TENSOR, CHUNK = 1 << 22, 1 << 16  # elements


class Step(NamedTuple):
    """The measurements of one step."""

    seconds: float  # including the turn
    turn: float
    saved: bool  # the agent took the optimizer state
    private: int  # RssAnon of the trainer


class Optimizer:
    """Takes random steps, and has state of the size of some models."""

    def __init__(self, model: dict[str, Any], moments: int) -> None:
        self.saves = 0
        self._model, self._random = model, np.random.default_rng()
        self._noise = self._random.normal(0, 1e-4, 2 * CHUNK).astype(np.float32)
        self._state = {"moments": [np.ones_like(array) for array in model.values() for _ in range(moments)]}

    def step(self) -> None:
        for array in self._model.values():
            starts = range(0, len(array), CHUNK)
            for start, offset in zip(starts, self._random.integers(CHUNK, size=len(starts))):
                chunk = array[start : start + CHUNK]
                chunk += self._noise[offset : offset + len(chunk)]

    def state_dict(self) -> dict[str, Any]:
        self.saves += 1
        return self._state

    def load_state_dict(self, state: dict[str, Any]) -> None:
        self._state = state


def new_model(parameters: int) -> dict[str, Any]:
    """Return the same initial parameters on every peer."""
    values = np.random.default_rng(1).normal(0, 0.02, TENSOR).astype(np.float32)
    return {f"w{start}": values[: parameters - start].copy() for start in range(0, parameters, TENSOR)}


def train(optimizer: Optimizer, seconds: float, mesh: starling.Mesh | None = None) -> Iterator[Step]:
    """Take steps without end."""
    began = time.monotonic()
    while True:
        optimizer.step()
        saves, private = optimizer.saves, memory("self/status", "RssAnon")
        time.sleep(max(0, began + seconds - time.monotonic()))
        computed = time.monotonic()
        if mesh is not None:
            mesh.step()
        ended = time.monotonic()
        yield Step(ended - began, ended - computed, optimizer.saves > saves, private)
        began = ended


def main(parameters: str, moments: str, seconds: str, mode: str) -> None:
    model = new_model(int(parameters))
    with starling.session(model, parameters=mode) as mesh, open("steps", "w") as steps:
        optimizer = Optimizer(model, int(moments))
        mesh.state.add(optimizer=optimizer)
        for step in train(optimizer, float(seconds), mesh):
            print(json.dumps(step), file=steps, flush=True)
            if mesh.stopped or Path("stop").exists():
                break


if __name__ == "__main__":
    main(*sys.argv[1:])
