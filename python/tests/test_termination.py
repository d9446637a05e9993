"""SIGTERM, as systemd and Slurm send it to an agent and its script together."""

from __future__ import annotations

import pathlib
import shutil
import signal
import sys

import pytest
from mesh import PATIENCE, SCRIPTS, Peer

pytestmark = [
    pytest.mark.skipif(not shutil.which("starling"), reason="the program starling is not on the PATH"),
    pytest.mark.slow,
]


def run(folder: pathlib.Path, spread: float, whom: str, *settings: str) -> tuple[Peer, int]:
    flags = tuple(word for s in ("worker.restarts=0", "checkpoint.every=1h", *settings) for word in ("--set", s))
    peer = Peer(folder / "a", sys.executable, SCRIPTS / "terminates.py", spread, whom, flags=flags)
    try:
        return peer, peer.process.wait(PATIENCE)
    finally:
        peer.kill()


@pytest.mark.parametrize("recipe", ["auto", "trickle"])
def test_a_stopped_service_resumes_with_its_state(recipe: str, tmp_path: pathlib.Path) -> None:
    peer, code = run(tmp_path, PATIENCE, "both", f"train.recipe={recipe}")
    assert code == 0, peer.log.read_text()
    end = peer.wait_for(r"(?m)^ends at (.*)")
    peer.start()
    peer.end()
    assert peer.wait_for(r"(?m)^starts from (.*)") == end


def test_a_signal_to_the_script_alone_ends_it(tmp_path: pathlib.Path) -> None:
    peer, code = run(tmp_path, 0, "script")
    assert code == 6, peer.log.read_text()
    peer.wait_for("signal: terminated")


def test_a_forked_child_does_not_defer(tmp_path: pathlib.Path) -> None:
    peer, code = run(tmp_path, PATIENCE, "child")
    assert code == 0, peer.log.read_text()
    assert peer.wait_for(r"(?m)^child (\d+)") == str(int(signal.SIGTERM))
