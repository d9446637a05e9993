"""SIGTERM, as systemd and Slurm send it to an agent and its script together."""

from __future__ import annotations

import os
import pathlib
import shutil
import signal
import sys

import pytest
from mesh import HERE, PATIENCE, Peer

pytestmark = pytest.mark.skipif(not shutil.which("starling"), reason="the program starling is not on the PATH")

SCRIPT = """
import os, signal, sys, time, numpy, starling, starling.termination

class Optimizer(dict):
    state_dict, load_state_dict = dict.copy, dict.update

starling.termination.SPREAD = float(sys.argv[1])
model, optimizer = {"w": numpy.zeros(10, "f4")}, Optimizer(steps=0)
mesh = starling.session(model, parameters="copied")
mesh.state.add(optimizer=optimizer)
print(f"starts from {[mesh.steps, int(model['w'][0]), optimizer['steps']]}\\n", end="", flush=True)
if mesh.steps:
    sys.exit()
while not mesh.stopped:
    if optimizer["steps"] == 3:
        exec(sys.argv[2])
    model["w"] += 1
    optimizer["steps"] += 1
    mesh.step()
print(f"ends at {[optimizer['steps']] * 3}\\n", end="", flush=True)
"""

TO_SCRIPT = "os.kill(os.getpid(), signal.SIGTERM);"
TO_AGENT = "os.kill(os.getppid(), signal.SIGTERM);"


@pytest.fixture(autouse=True)
def current_client(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PYTHONPATH", str(HERE.parent), prepend=os.pathsep)


def run(folder: pathlib.Path, spread: float, action: str, *settings: str) -> tuple[Peer, int]:
    flags = tuple(word for s in ("worker.restarts=0", "checkpoint.every=1h", *settings) for word in ("--set", s))
    peer = Peer(folder / "a", sys.executable, "-c", SCRIPT, spread, action, flags=flags)
    try:
        return peer, peer.process.wait(PATIENCE)
    finally:
        peer.kill()


@pytest.mark.parametrize("recipe", ["auto", "trickle"])
def test_a_stopped_service_resumes_with_its_state(recipe: str, tmp_path: pathlib.Path) -> None:
    twice = (TO_SCRIPT + TO_AGENT + "time.sleep(0.2);") * 2  # a launcher repeats the signal
    peer, code = run(tmp_path, PATIENCE, twice, f"train.recipe={recipe}")
    assert code == 0, peer.log.read_text()
    end = peer.wait_for(r"(?m)^ends at (.*)")
    peer.start()
    peer.end()
    assert peer.wait_for(r"(?m)^starts from (.*)") == end


def test_a_signal_to_the_script_alone_ends_it(tmp_path: pathlib.Path) -> None:
    peer, code = run(tmp_path, 0, TO_SCRIPT)
    assert code == 6, peer.log.read_text()
    peer.wait_for("signal: terminated")


def test_a_forked_child_does_not_defer(tmp_path: pathlib.Path) -> None:
    fork = f"if not os.fork(): {TO_SCRIPT} os._exit(0)\nprint('child', os.wait()[1], flush=True); {TO_AGENT}"
    peer, code = run(tmp_path, PATIENCE, fork)
    assert code == 0, peer.log.read_text()
    assert peer.wait_for(r"(?m)^child (\d+)") == str(int(signal.SIGTERM))
