"""Peers with 16-bit and float32 parameters in one run."""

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


@pytest.mark.parametrize(
    ("recipe", "parameters"), [("auto", "shared"), pytest.param("trickle", "copied", marks=pytest.mark.long)]
)
def test_updates_below_the_resolution_of_bfloat16_survive(tmp_path: pathlib.Path, recipe: str, parameters: str) -> None:
    flags: tuple[str, ...] = ("--set", f"train.recipe={recipe}")
    if recipe == "trickle":  # the script needs both moves to spread equally fast, whichever peer is slower
        flags += ("--set", "train.weights=constant")
    peers: list[Peer] = []
    try:
        for dtype in ("float32", "bfloat16"):
            script = [*python("torch"), SCRIPTS / "small_updates.py", dtype, parameters]
            peers.append(Peer(tmp_path / dtype, *script, beside=peers[0] if peers else None, flags=flags))
        assert float(peers[0].wait_for(r"moved (\S+) units")) == pytest.approx(0.25, abs=0.05)
    finally:
        for peer in peers:
            peer.kill()
