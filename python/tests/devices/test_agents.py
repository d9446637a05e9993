"""Scripts on the software device, with real agents."""

import json
import statistics

import device
import pytest
from mesh import PATIENCE, SCRIPTS, Peer
from preload import python
from test_semantics import exported, shown

pytestmark = pytest.mark.skipif(not device.AVAILABLE, reason=device.UNAVAILABLE)


@pytest.fixture
def start(tmp_path):
    peers = []

    def start(recipe, *arguments, settings=()):
        flags = ("--recipe", recipe, *(f"--set={each}" for each in ("worker.restarts=0", *settings)))
        command = *python("torch", "device"), SCRIPTS / "on_gpu.py", *arguments
        peers.append(Peer(tmp_path / "ab"[len(peers)], *command, flags=flags, beside=peers[0] if peers else None))
        return peers[-1]

    yield start
    for peer in peers:
        peer.kill()


@pytest.mark.parametrize("recipe", ["trickle", "dpsgd"])
def test_the_step_time_is_that_of_the_device(start, recipe):
    settings = "observe.events.level=step", "observe.events.file=events.jsonl", "train.goal=sooner"
    peers = {seconds: start(recipe, "paced", seconds, settings=settings) for seconds in (0.02, 0.06)}
    for seconds, peer in peers.items():
        peer.end()
        events = [json.loads(line) for line in (peer.folder / "events.jsonl").read_text().splitlines()]
        last = shown(peer, "last")
        blocks = [e for e in events if "compute_s" in e and "span_s" not in e and last - 20 < e["step"] <= last]
        # The host launches a step in a millisecond. The agent's own turns overlap with the device's work.
        assert statistics.mean(e["compute_s"] / e["steps"] for e in blocks) > seconds / 2
        waits = shown(peer, "waits")  # by whether a step changed the model, and the number of its waits
        assert waits and set(waits) <= {"True 1", "False 1", "False 0"}
        assert any(e.get("loss") is not None for e in events)


@pytest.mark.parametrize("recipe", ["dpsgd", "trickle"])
def test_a_model_that_is_moved_to_the_host_gets_the_final_average(start, recipe):
    peers = [start(recipe, "moved", sign, settings=["train.local_steps=5"]) for sign in (1, -1)]
    for peer in peers:
        peer.end()
    biases = [shown(peer, "bias") for peer in peers]
    assert abs(biases[0] - biases[1]) < 1, biases  # each alone would end 2 apart
    assert [exported(peer, "1.bias")[0] for peer in peers] == biases


def test_odd_sizes_suit_metal(start):
    peer = start("trickle", "metal")
    peer.end()
    peer.start()
    peer.end()
    assert shown(peer, "bias") == 5


@pytest.mark.parametrize(("recipe", "ending", "code"), [("dpsgd", "returns", 0), ("trickle", "raises", 6)])
def test_state_resumes_on_its_device(start, recipe, ending, code):
    peer = start(recipe, "restored", ending)
    assert peer.process.wait(PATIENCE) == code, peer.log.read_text()
    trained = shown(peer, "trained")
    peer.start()
    assert peer.process.wait(PATIENCE) == code, peer.log.read_text()
    assert shown(peer, "start") == [3, True, 0.0625, {"updates": "cpu", "weight": "gpu", "bias": "gpu"}]
    assert shown(peer, "weight") == trained != shown(peer, "trained")
    assert "anew" not in peer.log.read_text() and "edited" not in peer.log.read_text()
