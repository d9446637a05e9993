"""Scripts that declare their samples."""

import shutil

import numpy as np
import pytest
import starling
from attached import manifest
from forked import Host

real = pytest.mark.skipif(not shutil.which("starling"), reason="the program starling is not on the PATH")


def towards(centre, samples, steps):
    def script():
        model = {"w": np.zeros(2, "f4")}
        with starling.session(model, samples=samples) as mesh:
            for step in starling.steps(steps):
                model["w"] += 0.05 * (1 - step / steps) * (centre - model["w"])
                mesh.step()
        return float(model["w"][0])

    return script


@real
def test_peers_count_by_their_samples(tmp_path):
    large, small = Host(tmp_path / "a", "sooner", 2), Host(tmp_path / "b", "sooner", 2)
    large.start(towards(0, 900, 800))
    small.start(towards(100, 100, 800), beside=large)
    assert large.result() == small.result() == pytest.approx(10, abs=1.5)  # 50 with equal weights


@real
def test_a_resumed_peer_takes_its_new_number(tmp_path):
    host = Host(tmp_path / "a", "sooner")
    for samples, steps in (100, 8), (250, 16), (None, 24):
        host.run(towards(1, samples, steps))
        assert manifest(host.peer).get("samples") == samples
        assert (f"this peer has {samples}" in host.peer.log.read_text()) == bool(samples)


@pytest.mark.parametrize("samples", [0, -1, 2.5, "many", [1, 2]])
def test_samples_must_be_a_count(samples):
    with pytest.raises(ValueError, match="pass the number of this peer's training samples"):
        starling.session({"w": np.zeros(2, "f4")}, samples=samples)
