"""What a real agent saves when a script ends, with the current client and with the released one."""

from __future__ import annotations

import pathlib
import shutil
import sys

import pytest
from mesh import HERE, PATIENCE, Peer

pytestmark = pytest.mark.skipif(not shutil.which("starling"), reason="the program starling is not on the PATH")

CURRENT = HERE.parent
RELEASED = HERE / "testdata" / "starling-0.1.0.zip"  # the package as it was released; never update it

LOOP = """
import os, sys, numpy, starling
assert starling.__file__.startswith(os.environ["PYTHONPATH"])

class Optimizer(dict):
    state_dict, load_state_dict = dict.copy, dict.update

model = {"w": numpy.zeros(3000, "f4"), "kept": numpy.zeros(1, "i4")}
optimizer = Optimizer(moment=numpy.zeros(300_000, "f4"))
mesh = starling.session(model, parameters=sys.argv[1])
mesh.state.add(optimizer=optimizer)
arrays = *model.values(), optimizer["moment"]
print(f"starts from {[mesh.steps, *(int(x.min()) for x in arrays)]}\\n", end="", flush=True)
for _ in range(3):
    for array in arrays:
        array += 1
    mesh.step()
"""

# The agent does not read copied parameters after every step.
EXIT_ONCE_READ = "while numpy.frombuffer(mesh._memory, 'f4')[0] < 3: mesh.step()"


def start(folder: pathlib.Path, ending: str, mode: str = "copied", recipe: str = "trickle") -> Peer:
    flags = ("--set", f"train.recipe={recipe}", "--set", "worker.restarts=0")
    return Peer(folder / "a", sys.executable, "-c", LOOP + ending, mode, flags=flags)


def wait(peer: Peer) -> int:
    try:
        return peer.process.wait(PATIENCE)
    finally:
        peer.kill()


def resume(peer: Peer) -> str:
    """Run again, and return the step, parameter, kept tensor and optimizer state at the start."""
    peer.start()
    wait(peer)
    return peer.wait_for(r"(?m)^starts from (\[.*)")


@pytest.mark.parametrize(("ending", "code"), [("", 0), ("raise MemoryError", 6), ("starling.session(model)", 0)])
def test_copied_parameters_are_saved_without_close(ending: str, code: int, tmp_path: pathlib.Path) -> None:
    peer = start(tmp_path, ending)
    assert wait(peer) == code, peer.log.read_text()
    assert resume(peer) == "[3, 3, 3, 3]"


@pytest.mark.parametrize(
    ("ending", "message"), [("os._exit(0)", "no checkpoint at step 3"), ("model['w'][0] = numpy.nan", "not finite")]
)
def test_a_run_that_saves_nothing_fails(ending: str, message: str, tmp_path: pathlib.Path) -> None:
    peer = start(tmp_path, ending)
    assert wait(peer) != 0, peer.log.read_text()
    peer.wait_for(message)


@pytest.mark.parametrize(
    ("mode", "recipe", "ending", "second", "want"),
    [
        ("shared", "trickle", "mesh.close()", CURRENT, "[3, 3, 3, 3]"),
        ("sent", "trickle", "mesh.close()", RELEASED, "[3, 3, 3, 3]"),
        ("copied", "trickle", EXIT_ONCE_READ, RELEASED, ", 3, 3, 0]"),
        ("copied", "auto", "mesh.close()", RELEASED, "[3, 3, 3, 3]"),
    ],
)
def test_the_released_client_trains_and_resumes(
    mode: str,
    recipe: str,
    ending: str,
    second: pathlib.Path,
    want: str,
    tmp_path: pathlib.Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("PYTHONPATH", str(RELEASED))
    peer = start(tmp_path, ending, mode, recipe)
    assert wait(peer) == 0, peer.log.read_text()
    monkeypatch.setenv("PYTHONPATH", str(second))
    assert resume(peer).endswith(want)
