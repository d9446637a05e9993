"""The parts of a training state, each by itself."""

import random
from collections import defaultdict
from types import SimpleNamespace

import pytest
import torch
from starling._clock.positions import Positions
from starling._frameworks import ledger
from starling._frameworks.huggingface.history import _merged
from starling._restore.counts import Counts
from starling.state import Plain


def schedule():
    optimizer = torch.optim.SGD([torch.zeros(1, requires_grad=True)], lr=1.0)
    scheduler = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.5)
    optimizer.step()
    return scheduler


@pytest.mark.parametrize("steps", [0, 3, 7])
def test_a_schedule_takes_the_position_of_the_state(steps):
    donor, receiver = schedule(), schedule()
    given, taken = Positions([donor], 10), Positions([receiver], 10)
    for scheduler, count in (donor, 3), (receiver, steps):
        for _ in range(count):
            scheduler.step()
    taken.load_state_dict(given.state_dict())
    receiver.step()
    assert receiver.get_last_lr() == [0.5**4]


@pytest.mark.parametrize("counts", [[], [1, 1], [10**15]])
def test_impossible_positions_are_refused(counts):
    positions = Positions([schedule()], 10)
    with pytest.raises(ValueError, match="other schedulers"):
        positions.load_state_dict({**positions.state_dict(), "counts": counts})


@pytest.mark.parametrize(
    ("own", "saved"), [([1], [2, 3]), ({"a": 1}, {"b": 2}), (defaultdict(list, a=[1]), {"b": [2]})]
)
def test_a_dict_or_list_is_replaced_in_place(own, saved):
    Plain(own).load_state_dict(Plain(saved).state_dict())
    assert own == saved


def test_the_methods_include_the_averaged_steps_before_a_restart():
    before, after = Counts(), Counts()
    before.scripted = 3
    before.add_sum(8)
    before.add_sum(32)
    after.load_state_dict(before.state_dict())
    assert after.methods(10) == {"sums": 2, "rounded": 1, "fewest_bits": 8, "alone": 1, "averaged": 7}


def test_counts_from_a_peer_fit_in_a_message():
    counts = Counts()
    counts.load_state_dict({"depth": -1, "sums": 10**30})
    assert counts.depth == 0
    assert counts.sums < 1 << 63


def test_a_loaded_log_keeps_the_evaluations_of_this_peer():
    theirs = [{"step": 2, "loss": 1.0}, {"step": 2, "eval_loss": 3.0}, {"step": 6, "loss": 0.5}]
    own = [{"step": 2, "eval_loss": 3.1}, {"step": 4, "loss": 0.7}, {"step": 4, "eval_loss": 2.0}]
    assert _merged(theirs, own, 6) == [*theirs[:2], own[2], theirs[2]]


def test_a_late_evaluation_does_not_join_a_log_that_has_the_punctual_one():
    theirs = [{"step": 4, "eval_loss": 2.0}, {"step": 8, "eval_loss": 1.0}, {"step": 10, "loss": 1.0}]
    own = [theirs[0], {"step": 9, "eval_loss": 0.9}]  # it has skipped from step 5 to 9
    assert _merged(theirs, own, 10) == theirs


@pytest.mark.parametrize("seed", range(3))
def test_a_damaged_ledger_is_ignored_or_is_a_ledger(tmp_path, seed):
    mesh = SimpleNamespace(run="r", session=SimpleNamespace(clock=SimpleNamespace(reading=SimpleNamespace(position=5))))
    valid = b'{"run": "r", "entries": {"out/checkpoint-4": [4e0, false], "out/checkpoint-5": [5e99, true]}}'
    dice, accepted = random.Random(seed), 0
    for _ in range(300):
        data = bytearray(valid[: dice.choice([len(valid), dice.randrange(1, len(valid))])])
        for _ in range(dice.randrange(3)):
            data.insert(dice.randrange(len(data)), dice.choice(b'0199-.,[]{}" e\0\xff'))
        (tmp_path / ledger.NAME).write_bytes(data)
        entries = ledger.Ledger(str(tmp_path), mesh).entries
        assert all(type(entry.step) is int for entry in entries.values())
        accepted += bool(entries)
    assert 0 < accepted < 150
