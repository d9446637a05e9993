"""Figures and losses that are subclasses of Tensor."""

from types import SimpleNamespace

import torch
from starling._devices.late import Late
from torch.distributed.tensor import DTensor, Partial, init_device_mesh


class Annotated(torch.Tensor):
    """Like the tensors of fastai and MONAI."""


def test_they_become_ordinary_tensors(group):
    norm = DTensor.from_local(torch.tensor(2.0), init_device_mesh("cpu", (1,)), [Partial()])
    late, got = Late(SimpleNamespace()), []
    for value in norm, torch.tensor(2.0).as_subclass(Annotated):
        late.tensor("value", value, got.append)
        got.append(late.hold(value))
    assert [(type(t), t.item()) for t in got] == [(torch.Tensor, 2)] * 4
