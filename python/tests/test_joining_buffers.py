"""A peer that takes a model also takes its buffers, and a restart keeps them."""

import json
import shutil
import subprocess

import numpy as np
import pytest
from mesh import SCRIPTS, Peer
from preload import python

pytestmark = pytest.mark.skipif(not shutil.which("starling"), reason="the program starling is not on the PATH")

TAKEN = ["order", "signs", "features", "filter_bank", "initialized", "ranges", "layer.weight_mask", "teacher"]


@pytest.fixture
def start(tmp_path):
    peers = []

    def start(recipe, parameters, beside=None):
        command = *python("torch"), SCRIPTS / "buffers.py", parameters
        peers.append(Peer(tmp_path / str(len(peers)), *command, flags=("--recipe", recipe), beside=beside))
        return peers[-1]

    yield start
    for peer in peers:
        peer.kill()


def shown(peer, when, names):
    tensors = json.loads(peer.wait_for(rf"(?m)^{when} ({{.*)\n"))
    return {name: tensors[name] for name in names}


@pytest.mark.parametrize(
    ("recipe", "parameters"),
    [
        ("auto", "shared"),
        pytest.param("dpsgd", "sent", marks=pytest.mark.long),
        pytest.param("trickle", "shared", marks=pytest.mark.long),
        ("trickle", "copied"),
    ],
)
@pytest.mark.slow
def test_a_joining_peer_computes_the_same_function(start, recipe, parameters):
    a = start(recipe, parameters)
    want = shown(a, "trained", TAKEN)
    a.wait_for(r"(?m)^step ")
    b = start(recipe, parameters, beside=a)
    assert shown(b, "joined", TAKEN) == want
    assert not any(np.any(t) for t in shown(b, "joined", ["queue", "state"]).values())
    assert shown(b, "joined", ["own"]) != shown(a, "joined", ["own"])
    shown(b, "trained", TAKEN)
    for peer in a, b:
        peer.end(interrupt=True)

    subprocess.run(["starling", "model", "export", "agent.checkpoints", "out.npz"], cwd=b.folder, check=True)
    exported = np.load(b.folder / "out.npz")
    assert exported["ranges"].tolist() == want["ranges"]
    assert not [name for name in exported if "features" in name]
    b.log.write_text("")
    b.start()
    assert shown(b, "joined", TAKEN) == want


@pytest.mark.slow
def test_all_ranks_get_a_buffer_that_they_have_in_common(tmp_path):
    peer = Peer(tmp_path / "a", *python("torch"), SCRIPTS / "rank_buffers.py")
    try:
        peer.end()
        want = shown(peer, "rank0", ["features"])
        peer.log.write_text("")
        peer.start()
        peer.end()
    finally:
        peer.kill()
    assert shown(peer, "rank0", ["features"]) == shown(peer, "rank1", ["features"]) == want
    assert shown(peer, "rank1", ["own"])["own"][0] >= 10


@pytest.mark.parametrize(
    ("count", "recipe", "parameters", "settings"),
    [
        (2, "auto", "shared", []),
        (2, "auto", "copied", ["worker.overlap=true"]),
        (2, "trickle", "copied", []),
        (2, "trickle", "shared", ["train.stop.steps=100"]),
        pytest.param(4, "auto", "sent", ["train.stop.steps=100", "topology.graph=ring"], marks=pytest.mark.long),
    ],
)
@pytest.mark.slow
def test_peers_end_with_the_same_buffers(tmp_path, count, recipe, parameters, settings):
    command = *python("torch"), SCRIPTS / "final_buffers.py", parameters, 200
    flags = f"--recipe={recipe}", f"--min-peers={count}", *(f"--set={s}" for s in ["train.goal=sooner", *settings])
    peers = []
    try:
        for i in range(count):
            peers.append(Peer(tmp_path / str(i), *command, flags=flags, beside=peers[0] if peers else None))
        for peer in peers:
            peer.end()
    finally:
        for peer in peers:
            peer.kill()
    want = shown(peers[0], "ended", ["weight", "mask", "ranges"])
    assert shown(peers[0], "ended", ["own"]) != shown(peers[1], "ended", ["own"])
    for peer in peers:
        assert shown(peer, "ended", want) == want
        assert "incomplete" not in peer.log.read_text()
        if "saved in" not in peer.log.read_text():  # the others have finished before its first step
            continue
        subprocess.run(["starling", "model", "export", "agent.checkpoints", "out.npz"], cwd=peer.folder, check=True)
        exported = np.load(peer.folder / "out.npz")
        assert {name: exported[name].tolist() for name in want} == want
