"""The random generator of a device."""

import device
import pytest
import starling
import torch
from agent import agent

pytestmark = pytest.mark.skipif(not device.AVAILABLE, reason=device.UNAVAILABLE)


def draws(folder, peer, own_seed):
    """Return a random number of the device during training, and one after it."""

    def talk(a):
        a.welcome(peer=peer)
        a.turn()
        a.turn(step=1)
        a.expect("bye")

    model = torch.nn.Linear(2, 2).to("gpu")
    torch.manual_seed(5)
    torch.gpu.manual_seed(own_seed)
    with agent(folder, talk) as at, starling.session(model, socket=at) as mesh:
        mesh.step()
        during = torch.rand((), device="gpu").item()
    return during, torch.rand((), device="gpu").item()


def test_peers_and_ranks_differ_while_they_train_and_then_follow_the_script(tmp_path):
    found = {(peer, seed): draws(tmp_path, peer, seed) for peer in "pq" for seed in (1, 2)}
    assert len({during for during, _ in found.values()}) == 4
    for (_, seed), (_, after) in found.items():
        assert after == torch.rand((), generator=torch.Generator().manual_seed(seed)).item()
    assert draws(tmp_path, "p", 1) == found["p", 1]
