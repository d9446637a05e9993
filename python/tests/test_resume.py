"""A large model and its optimizer resume from the checkpoint of a real agent."""

from __future__ import annotations

import pathlib
import shutil
import sys

import pytest
from mesh import Peer

pytestmark = pytest.mark.skipif(not shutil.which("starling"), reason="the program starling is not on the PATH")

LOOP = """
import sys, numpy, starling

class Optimizer(dict):
    state_dict, load_state_dict = dict.copy, dict.update

ramp = numpy.arange(5_000_000, dtype="f4") % 251
model, optimizer = {"count": numpy.zeros(3, "i1"), "w": ramp.copy()}, Optimizer(moment=ramp.copy())
starling.Arrays.supports_spans = sys.argv[2] == "True"
with starling.session(model, parameters=sys.argv[1]) as mesh:
    mesh.state.add(optimizer=optimizer)
    for _ in range(3):
        for array in (*model.values(), optimizer["moment"]):
            array += 1
        mesh.step()
moved = model["count"], model["w"] - ramp, optimizer["moment"] - ramp
print(f"moved {[(int(x.min()), int(x.max())) for x in moved]}\\n", end="", flush=True)
"""


@pytest.mark.parametrize(("mode", "spans"), [("shared", True), ("copied", True), ("sent", True), ("sent", False)])
def test_a_second_run_continues(mode: str, spans: bool, tmp_path: pathlib.Path) -> None:
    peer = Peer(tmp_path / "a", sys.executable, "-c", LOOP, mode, spans)
    try:
        peer.end()
        peer.start()
        peer.end()
    finally:
        peer.kill()
    assert peer.wait_for(r"(?m)^moved (\[.*)") == "[(6, 6), (6, 6), (6, 6)]"
    peer.wait_for("selects trickle")
