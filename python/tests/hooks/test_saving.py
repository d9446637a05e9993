"""torch.save writes a subclass of int as a plain integer."""

import io
import sys
from collections import OrderedDict
from types import SimpleNamespace

import pytest
import torch
from defeat import no_warning, warning_of
from starling._hooks import saving


@pytest.mark.parametrize("zipped", [True, False])
def test_containers_are_saved_with_plain_integers_and_stay_as_they_are(zipped):
    class Number(int):
        pass

    weights = OrderedDict(w=torch.ones(2), at=Number(3))
    weights._metadata = {"version": 2}
    state, file = {"step": Number(7), "history": [(Number(1), "a"), {Number(2): weights}]}, io.BytesIO()
    with no_warning():
        saving.save_as_int(Number)
        torch.save(state, file, _use_new_zipfile_serialization=zipped)
    loaded = torch.load(io.BytesIO(file.getvalue()), weights_only=zipped and hasattr(torch, "compile"))
    assert (loaded["step"], loaded["history"][0], loaded["history"][1][2]["at"]) == (7, (1, "a"), 3)
    assert loaded["history"][1][2]._metadata == {"version": 2} and type(state["step"]) is Number


def test_a_torch_without_those_functions_causes_a_warning(monkeypatch):
    monkeypatch.setitem(sys.modules, "torch", SimpleNamespace(serialization=None))
    with warning_of(saving.SAVE):
        saving.save_as_int(type("Number", (int,), {}))
