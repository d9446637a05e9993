"""TensorBoard's own reader loads what starling events --tensorboard writes."""

from __future__ import annotations

import json
import os
import pathlib
import signal
import subprocess
import sys
import time
from datetime import datetime
from typing import Any

import pytest
from mesh import PATIENCE, SCRIPTS, Peer

if not os.environ.get("REQUIRE_TOOLS"):
    pytest.importorskip("tensorboard")

from tensorboard.backend.event_processing.event_multiplexer import EventMultiplexer
from tensorboard.backend.event_processing.plugin_event_accumulator import EventAccumulator

MANIFEST = """
version: 1
name: pair
runtime: virtual
peers: {count: 2, defaults: {compute: {step: 100ms}}}
topology: {graph: full}
train: {task: {dataset: digits, model: mlp-48, batch: 16}, stop: {time: 4s}}
sweep: {train.recipe: [dpsgd, auto]}
output: {events: window}
"""


def starling(folder: pathlib.Path, *args: str) -> None:
    subprocess.run(["starling", *args], cwd=folder, check=True)


def load(folder: pathlib.Path) -> Any:
    return EventMultiplexer().AddRunsFromDirectory(str(folder)).Reload()


def logged(log: pathlib.Path, kind: str) -> list[Any]:
    return [event for event in map(json.loads, log.read_text().splitlines()) if event["ev"] == kind]


def test_testnet(tmp_path: pathlib.Path) -> None:
    (tmp_path / "pair.yaml").write_text(MANIFEST)
    starling(tmp_path, "testnet", "run", "pair.yaml")
    for _ in range(2):
        starling(tmp_path, "events", "runs", "--tensorboard", "tb")
    board = load(tmp_path / "tb")
    folders = [journal.parent for journal in tmp_path.glob("runs/*/*/events.jsonl")]
    assert len(folders) == 2 and len(board.Runs()) == 6
    for folder in folders:
        run = folder.relative_to(tmp_path / "runs")
        start = datetime.fromisoformat("2000-01-01T00:00:00+00:00").timestamp()
        windows = [w for w in logged(folder / "peers/1/events.jsonl", "window") if w["steps"]]
        assert len(windows) >= 3
        for tag, values in {
            "train/loss": [w["loss"] for w in windows],
            "train/steps_per_second": [w["steps"] / w["span_s"] for w in windows],
            "mesh/waiting_ratio": [w["wait_s"] / w["span_s"] for w in windows],
            "mesh/consensus_distance": [w["dist"] for w in windows],
        }.items():
            points = board.Scalars(str(run / "peer-1"), tag)
            assert [p.value for p in points] == pytest.approx(values)
            assert [p.step for p in points] == [w["step"] for w in windows]
            assert [p.wall_time - start for p in points] == pytest.approx([w["t"] for w in windows], abs=1e-6)
        evaluations = logged(folder / "events.jsonl", "eval")
        points = board.Scalars(str(run / "average"), "eval/accuracy")
        assert [p.value for p in points] == pytest.approx([e["eval/accuracy"] for e in evaluations])
        assert [p.step for p in points] == pytest.approx([10 * e["t"] for e in evaluations], abs=2)


def test_following_a_script(tmp_path: pathlib.Path) -> None:
    follow = ["starling", "events", "a/events.jsonl", "--tensorboard", "tb", "--follow"]
    exporter = subprocess.Popen(follow, cwd=tmp_path)
    script = sys.executable, SCRIPTS / "logs_figures.py"
    peer = Peer(tmp_path / "a", *script, flags=("--set", "observe.events=events.jsonl"))
    want = {"train/loss": 0.5, "figures/lr": 0.25, "eval/score": 0.75}
    try:
        board, until = EventMultiplexer(), time.monotonic() + PATIENCE
        while not any(set(want) <= set(tags["scalars"]) for tags in board.Runs().values()):
            assert peer.process.poll() is None and time.monotonic() < until, peer.log.read_text()
            time.sleep(0.1)
            board.AddRunsFromDirectory(str(tmp_path / "tb")).Reload()
        peer.end(interrupt=True)
        exporter.send_signal(signal.SIGINT)
        assert exporter.wait(PATIENCE) == 0
    finally:
        peer.kill()
        exporter.kill()
    starling(tmp_path, *follow[1:-1])
    (run,) = board.Reload().Runs()
    for tag, value in want.items():
        assert {p.value for p in board.Scalars(run, tag)} == {value}
    figures = logged(tmp_path / "a/events.jsonl", "figures")
    assert [p.step for p in board.Scalars(run, "eval/score")] == [f["step"] for f in figures]


@pytest.mark.parametrize(("checkpoint", "steps"), [(20, [10, 20, 25]), (0, [25])])
def test_restart_discards_lost_steps(tmp_path: pathlib.Path, checkpoint: int, steps: list[int]) -> None:
    def window(step: int) -> dict[str, Any]:
        return {"ev": "window", "span_s": 1, "step": step, "steps": 5, "loss": 1}

    events = [{"ev": "run.start"}, *map(window, (10, 20, 30)), {"ev": "run.start", "steps": checkpoint}, window(25)]
    with (tmp_path / "events.jsonl").open("w") as log:
        for i, event in enumerate(events):
            envelope = {"ts": f"2026-01-01T00:00:0{i}Z", "run": "lab", "peer": "A", "name": "pc", "seq": i % 4 + 1}
            print(json.dumps({**envelope, **event}), file=log)
    starling(tmp_path, "events", "events.jsonl", "--tensorboard", "tb")
    reader = EventAccumulator(str(tmp_path / "tb/lab/pc-A"), tensor_size_guidance={"scalars": 0}).Reload()
    assert [p.step for p in reader.Tensors("train/loss")] == steps
