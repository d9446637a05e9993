"""Process groups on the software device, whose collectives follow the rules of NCCL."""

import re

import device
import pytest
from rank_runs import check, check_average, finish, restart, start

pytestmark = pytest.mark.skipif(not device.AVAILABLE, reason=device.UNAVAILABLE)


@pytest.fixture(autouse=True)
def on_the_device(monkeypatch):
    monkeypatch.setenv("RANK_DEVICE", "gpu")


@pytest.mark.parametrize(
    ("recipe", "runs"),
    [
        ("auto", ["ddp 2 4 first-is-late", "ddp 3 8 first-closes", "ddp 2 12 closes"]),
        ("trickle", ["split 2 4 first-is-late", "split 2 8 first-closes", "split 2 12 edits"]),
        ("trickle", ["fsdp 2 4 destroys", "fsdp 2 8 closes"]),
        ("auto", ["offload 2 4 closes", "offload 2 8 closes"]),
    ],
)
def test_every_ending_saves_all_ranks(tmp_path, recipe, runs):
    peer = start(tmp_path / "a", runs[0], f"train.recipe={recipe}")
    check(peer)
    for i, run in enumerate(runs[1:], 1):
        restart(peer, run)
        check(peer, 4 * i)
        assert ("only when the script ends" in peer.log.read_text()) == (run == "split 2 8 first-closes")


def test_peers_with_different_layouts_average(tmp_path):
    check_average(tmp_path, "dpsgd", "split 2", "ddp 2")


@pytest.mark.parametrize(
    ("run", "message", "saved"),
    [
        ("ddp 2 4 first-raises", "MemoryError: on purpose", True),
        ("split 2 4 first-raises", "not saved, because a rank has ended with its shards, or is in a collective", False),
        ("split 2 4 blocks", "(?s)rank 0's device is blocked.*RankLost: rank 1 of this peer has failed", False),
        ("split 3 4 raises", "rank 2 of this peer has (failed: MemoryError: on purpose|ended)", None),
        ("independent 2 4 closes", r"(?s)(is refused: \S+ differs between ranks 0 and 1 after a step.*){2}", None),
    ],
)
def test_a_failure_ends_all_ranks(tmp_path, run, message, saved):
    peer = start(tmp_path / "a", run, "train.recipe=trickle")
    output = finish(peer)
    assert re.search(message, output)
    assert re.search(r"exit codes \[[^0]+\]", output)
    if saved:
        restart(peer, "ddp 2 8 closes")
        check(peer, 4)
