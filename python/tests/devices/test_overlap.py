"""Real agents read a large model during its steps, and move it on its device."""

import device
import numpy as np
import pytest
import torch
from mesh import SCRIPTS, Peer
from preload import python
from starling._agent.spans import Span
from starling.pytorch import Module
from test_semantics import shown

pytestmark = pytest.mark.skipif(not device.AVAILABLE, reason=device.UNAVAILABLE)


@pytest.fixture
def average(tmp_path):
    peers = []

    def average(*scripts):
        flags = "--set=worker.restarts=0", "--set=train.goal=sooner"
        for name, sign, script in zip("ab", (1, -1), scripts):
            command = *python("torch", "device"), SCRIPTS / "overlapped.py", sign, *script.split()
            peers.append(Peer(tmp_path / name, *command, flags=flags, beside=peers[0] if peers else None))
        for peer in peers:
            peer.end()
            assert "starling-reader" not in shown(peer, "threads")
        a, b = (np.array(shown(peer, "values")) for peer in peers)
        pulled = np.array(shown(peers[0], "pull")) != 0
        assert set(a[~pulled]) == set(b[~pulled]) == {1}
        assert np.abs(a - b)[pulled].mean() < 0.25  # it was 0.5
        return peers

    yield average
    for peer in peers:
        peer.kill()


@pytest.mark.parametrize("other", ["cpu float32", pytest.param("gpu bfloat16", marks=pytest.mark.long)])
def test_moves_on_the_device_reach_the_right_values(average, other):
    adding, writing = (shown(peer, "moved") for peer in average("gpu float32 trains", f"{other} trains"))
    assert adding["beside"] > 0 and adding["add"] > 0
    assert writing["beside"] > 0 and writing["add"] == 0


def test_exchanges_continue_without_the_reader(average):
    captures, fails = average("gpu float32 captures", "gpu float32 fails")
    assert shown(captures, "moved")["beside"] == 0
    assert "cannot be read during a step" in fails.log.read_text()


def test_add_applies_each_factor_to_its_group_without_waiting():
    model = torch.nn.ParameterList([torch.ones(10, 30).T, torch.ones(400)]).to("gpu")
    records = np.zeros(2, [("factor", "<f4"), ("codes", "i1", 256)])
    records["factor"] = 0.5, -2
    records["codes"] = np.arange(-128, 128)
    access = Module(model).background_access()
    with device.counted() as waits:
        access.add([Span(0, 95, 300, 0), Span(1, 0, 300, 205)], bytearray(records))
    want = np.ones(700)
    want[95:600] += (records["factor"][:, None] * records["codes"]).ravel()[:505]
    assert torch.cat([p.data.cpu().flatten() for p in model]).tolist() == want.tolist()
    assert waits == []
