"""A large model and its optimizer resume from the checkpoint of a real agent."""

from __future__ import annotations

import pathlib
import shutil

import pytest
from mesh import SCRIPTS, Peer
from preload import python

pytestmark = [
    pytest.mark.skipif(not shutil.which("starling"), reason="the program starling is not on the PATH"),
    pytest.mark.slow,
]


@pytest.mark.parametrize(("mode", "spans"), [("shared", True), ("copied", True), ("sent", True), ("sent", False)])
def test_a_second_run_continues(mode: str, spans: bool, tmp_path: pathlib.Path) -> None:
    peer = Peer(tmp_path / "a", *python(), SCRIPTS / "large.py", mode, spans)
    try:
        peer.end()
        peer.start()
        peer.end()
    finally:
        peer.kill()
    assert peer.wait_for(r"(?m)^moved (\[.*)") == "[(6, 6), (6, 6), (6, 6)]"
    peer.wait_for("selects trickle")
