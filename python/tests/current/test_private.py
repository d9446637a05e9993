"""The Opacus example, whose accountant must count every step that another peer may have seen."""

import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import numpy as np
import opacus
import pytest
import starling
import torch
from attached import running
from mesh import PATIENCE, Peer
from preload import python
from safetensors.numpy import load_file

EXAMPLE = Path(__file__).parents[2] / "examples/private.py"


def write_rows(path, rows, interpreter=(sys.executable,)):
    x = np.random.default_rng(rows).uniform(-1, 1, (rows, 4))
    np.savetxt(path, np.c_[x, x[:, 0] > x[:, 1]], delimiter=",", header="a,b,c,d,class")
    return [*interpreter, EXAMPLE, path, "--classes", 2]


def counted(path):
    return sum(steps for *_, steps in json.loads(Path(f"{path}.privacy.json").read_text()))


@pytest.mark.long
def test_the_budget_survives_a_power_cut_and_a_fresh_start(tmp_path):
    rows = tmp_path / "rows.csv"
    script = [*write_rows(rows, 2000), "--steps", 10**6, "--epsilon", 1.5]
    flags = ("--set", "checkpoint.every=1h", "--set", "observe.events={file: events, level: step}")
    peer = Peer(tmp_path / "a", *script, flags=flags)
    events, until = peer.folder / "events", time.monotonic() + PATIENCE
    while not events.exists() or events.read_text().count('"ev":"step"') < 10:
        assert peer.process.poll() is None and time.monotonic() < until, peer.log.read_text()
        time.sleep(0.01)
    for child in Path(f"/proc/{peer.process.pid}/task").glob("*/children"):
        for pid in child.read_text().split():
            os.kill(int(pid), signal.SIGKILL)
    peer.kill()
    lines = [json.loads(line) for line in events.read_text().split("\n")[:-1]]
    seen, spent = max(line["step"] for line in lines if line["ev"] == "step"), counted(rows)
    assert 0 < seen <= spent
    peer.start()  # there is no checkpoint, so the model begins anew
    peer.end()
    assert "the privacy budget is spent" in peer.log.read_text()
    assert 1.35 < float(peer.wait_for(r"epsilon ([\d.]+) after")) <= 1.5
    assert counted(rows) == spent + int(peer.wait_for(r"checkpoint step (\d+) saved"))


@pytest.mark.long
def test_two_private_sites_learn_one_model(tmp_path):
    flags = ("--min-peers", "2")
    first = Peer(
        tmp_path / "a", *write_rows(tmp_path / "a.csv", 3000, python("torch", "opacus")), "--steps", 200, flags=flags
    )
    second = Peer(
        tmp_path / "b",
        *write_rows(tmp_path / "b.csv", 1000, python("torch", "opacus")),
        "--steps",
        200,
        beside=first,
        flags=flags,
    )
    weights = []
    for peer in first, second:
        peer.end()
        assert "step 200 of 200" in peer.log.read_text()  # only peers that know the total agree on a model
        export = ["starling", "model", "export", "agent.checkpoints", "model.safetensors"]
        subprocess.run(export, cwd=peer.folder, check=True, capture_output=True)
        weights.append(next(t for t in load_file(peer.folder / "model.safetensors").values() if t.ndim == 2))
    assert "every sample counts equally; this peer has 1000" in second.log.read_text()
    assert np.array_equal(*weights)
    rule = weights[0][1] - weights[0][0]
    assert rule @ [1, -1, 0, 0] / np.linalg.norm(rule) / 2**0.5 > 0.97


def test_members_can_neither_reproduce_the_noise_nor_see_checksums(tmp_path):
    def first_numbers(wrap):
        torch.manual_seed(0)
        with starling.session(wrap(torch.nn.Linear(2, 2)), socket=socket) as mesh:
            mesh.separate_generators()
            return torch.rand(4).tolist(), mesh.session.fingerprints

    results = []
    for name, wrap in ("plain", lambda model: model), ("private", opacus.GradSampleModule):
        with running(Peer(tmp_path / name)) as socket:
            (first, checksums), (second, _) = first_numbers(wrap), first_numbers(wrap)
        results.append((first == second, checksums is not None))
    assert results == [(True, True), (False, False)]
