"""Runs rank_script.py with real agents, and checks its results."""

from __future__ import annotations

import pathlib
import re
import subprocess

import numpy as np
import torch
from mesh import HERE, PATIENCE, Peer
from preload import python

# PyTorch 2 imports its compiler when a script creates the first optimizer.
LIBRARIES = ["torch", *(["torch._dynamo", "torch.distributed.fsdp"] if hasattr(torch, "compile") else [])]


def start(folder: pathlib.Path, arguments: str, *settings: str, beside: Peer | None = None) -> Peer:
    flags = tuple(f"--set={setting}" for setting in ("worker.restarts=0", *settings))
    interpreter = python("peft") if arguments.startswith("lora") else python(*LIBRARIES)
    return Peer(folder, *interpreter, HERE / "rank_script.py", *arguments.split(), flags=flags, beside=beside)


def finish(peer: Peer) -> str:
    """Wait for the agent, and return the output."""
    try:
        peer.process.wait(PATIENCE)
    finally:
        peer.kill()
    print(peer.log.read_text())
    return peer.log.read_text()


def restart(peer: Peer, arguments: str) -> None:
    for file in (peer.log, *peer.folder.glob("*.npz")):
        file.unlink()
    peer._command[-4:] = arguments.split()
    peer.start()


def check(peer: Peer, first_step: int = 0) -> None:
    """Compare all ranks and the checkpoint with the plain loop."""
    output = finish(peer)
    assert peer.process.returncode == 0
    assert "Traceback" not in output
    starts = re.findall(r"rank \d of (12D3\w+) starts at step (\d+)", output)
    assert starts == [(starts[0][0], str(first_step))] * max(1, int(peer._command[-3]))
    for moved in offsets(peer):
        np.testing.assert_allclose(moved, 0, atol=1e-5)


def offsets(peer: Peer) -> list[np.ndarray]:
    """Return the differences of the checkpoint from the plain loop, and check that all ranks have that model."""
    subprocess.run(["starling", "model", "export", "agent.checkpoints", "saved.npz"], cwd=peer.folder, check=True)
    expected, saved = (np.load(peer.folder / f"{name}.npz") for name in ("expected", "saved"))
    assert sorted(saved) == sorted(expected)
    for rank in range(max(1, int(peer._command[-3]))):
        for name, values in np.load(peer.folder / f"{rank}.npz").items():
            np.testing.assert_array_equal(values, saved[name], f"{name} at rank {rank}")
    return [saved[name] - expected[name] for name in expected]


def check_average(folder: pathlib.Path, recipe: str, *layouts: str) -> None:
    """Let each peer change other tensors. All ranks of all peers must end with all changes."""
    peers: list[Peer] = []
    settings = f"train.recipe={recipe}", *(["train.weights=constant"] if recipe == "trickle" else [])
    try:
        for i, layout in enumerate(layouts):
            arguments = f"{layout} 0 {i}/{len(layouts)}"
            peers.append(start(folder / str(i), arguments, *settings, beside=peers[0] if peers else None))
        for peer in peers:
            peer.end()
    finally:
        for peer in peers:
            peer.kill()
    for peer in peers:
        for moved in offsets(peer):
            np.testing.assert_allclose(moved, 0, atol=0.04)
