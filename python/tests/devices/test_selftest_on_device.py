"""starling selftest on the software device."""

import os
import re

import device
import pytest
from mesh import HERE
from test_selftest import processes_in, selftest, temporary  # noqa: F401 (a fixture)

pytestmark = pytest.mark.skipif(not device.AVAILABLE, reason=device.UNAVAILABLE)


@pytest.fixture
def folder(temporary, monkeypatch):  # noqa: F811
    monkeypatch.setenv("PYTHONPATH", str(HERE), prepend=os.pathsep)
    return temporary


def test_a_registered_device_passes(folder):
    code, out, err = selftest("--import", "device", "--device", "gpu")
    assert code == 0, out + err
    assert re.findall(r"(?m)^(\w+:\d|cpu) ", out) == ["gpu:0"]
    assert len(re.findall(r"(?m)^  (dpsgd|trickle) b?float\d\d( +ok){4}$", out)) == 4
    assert len(re.findall(r"(?m)^  overhead \w+ +[\d.]+x", out)) == 2
    assert "\n  shared batches    ok\n  reading layers    ok\n" in out
    assert out.endswith("result     ok\n")


def test_a_device_that_drops_copies_fails(folder):
    code, out, err = selftest("--import", "lossy_device", "--device", "gpu:0")
    assert code == 4, out + err
    assert re.search(r"(?m)^  dpsgd float32 +ok +failed", out), out
    assert "\n  failed: mixing, dpsgd float32: " in out and out.endswith("failed on gpu:0\n")
    (kept,) = folder.glob("starling-selftest-*")
    assert f"logs are in {kept}" in err and list(kept.glob("0/*/a/agent-first.log"))
    assert processes_in(folder) == []
