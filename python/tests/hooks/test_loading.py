"""Changes while a state loads. test_states.py uses them on real states."""

import copy
import signal

import torch
from defeat import no_warning, warning_of
from starling._hooks import loading


def test_a_tensor_is_lent_only_for_a_time():
    tensor = torch.ones(2)
    with no_warning(), loading.lending([tensor]):
        assert copy.deepcopy([tensor])[0] is tensor
    assert copy.deepcopy(tensor) is not tensor


def test_a_state_loads_without_either_change(monkeypatch):
    monkeypatch.delattr(signal, "valid_signals")
    with warning_of(loading.COPIES, loading.SIGNALS), loading.lending([object()]), loading.deferring_signals():
        pass
