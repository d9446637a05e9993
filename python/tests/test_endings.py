"""What a real agent saves when a script ends, with the current client and with the released one."""

from __future__ import annotations

import pathlib
import shutil
import sys

import pytest
from mesh import HERE, PATIENCE, SCRIPTS, Peer

pytestmark = [
    pytest.mark.skipif(not shutil.which("starling"), reason="the program starling is not on the PATH"),
    pytest.mark.slow,
]

CURRENT = HERE.parent
RELEASED = HERE / "testdata" / "starling-0.1.0.zip"  # the package as it was released; never update it


def start(folder: pathlib.Path, ending: str, mode: str = "copied", recipe: str = "trickle") -> Peer:
    flags = ("--set", f"train.recipe={recipe}", "--set", "worker.restarts=0")
    return Peer(folder / "a", sys.executable, SCRIPTS / "ends.py", mode, ending, flags=flags)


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


@pytest.mark.parametrize(("ending", "code"), [("returns", 0), ("raises", 6), ("joins-again", 0)])
def test_copied_parameters_are_saved_without_close(ending: str, code: int, tmp_path: pathlib.Path) -> None:
    peer = start(tmp_path, ending)
    assert wait(peer) == code, peer.log.read_text()
    assert resume(peer) == "[3, 3, 3, 3]"


@pytest.mark.parametrize(("ending", "message"), [("vanishes", "no checkpoint at step 3"), ("diverges", "not finite")])
def test_a_run_that_saves_nothing_fails(ending: str, message: str, tmp_path: pathlib.Path) -> None:
    peer = start(tmp_path, ending)
    assert wait(peer) != 0, peer.log.read_text()
    peer.wait_for(message)


@pytest.mark.parametrize(
    ("mode", "recipe", "ending", "second", "want"),
    [
        ("shared", "trickle", "closes", CURRENT, "[3, 3, 3, 3]"),
        ("sent", "trickle", "closes", RELEASED, "[3, 3, 3, 3]"),
        ("copied", "trickle", "returns-once-read", RELEASED, ", 3, 3, 0]"),
        ("copied", "auto", "closes", RELEASED, "[3, 3, 3, 3]"),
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
