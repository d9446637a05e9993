"""The callback for Keras. A process has one back end, so all cases run in others."""

import os
import pathlib
import pickle
import subprocess
from unittest import mock

import numpy as np
import pytest
from mesh import PATIENCE, SCRIPTS, Peer
from preload import python


def command(backend):
    with mock.patch.dict(os.environ, KERAS_BACKEND=backend, JAX_PLATFORMS="cpu"):
        return ["env", f"KERAS_BACKEND={backend}", "JAX_PLATFORMS=cpu", *python(backend, "keras")]


@pytest.mark.parametrize("backend", [pytest.param("jax", marks=pytest.mark.long), "torch"])
def test_cases(backend):
    cases = pathlib.Path(pytest.__file__).with_name("__main__.py"), pathlib.Path(__file__).with_name("keras_cases.py")
    done = subprocess.run([*command(backend), *cases], capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.long
@pytest.mark.parametrize("recipe", ["auto", "trickle"])
def test_peers_on_different_back_ends_end_with_one_model(recipe, tmp_path):
    flags = "--recipe", recipe, "--min-peers", "2", "--set", "train.goal=sooner", "--set", "worker.restarts=0"
    peers = []
    try:
        for i, backend in enumerate(["jax", "torch"]):
            script = *command(backend), SCRIPTS / "keras_peer.py", i
            peers.append(Peer(tmp_path / backend, *script, beside=peers[0] if peers else None, flags=flags))
        for peer in peers:
            peer.end()
    finally:
        for peer in peers:
            peer.kill()
    a, b = (pickle.loads((peer.folder / "result").read_bytes()) for peer in peers)
    np.testing.assert_equal(a["weights"], b["weights"])
    np.testing.assert_allclose(a["predicted"], b["predicted"], atol=1e-4)
    assert np.mean((a["predicted"] - a["wanted"]) ** 2) < 0.05 * a["wanted"].var()
    assert a["mixes"] > 0 and b["mixes"] > 0
    assert a["seed"] != b["seed"]
