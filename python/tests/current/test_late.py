"""Figures and losses that are subclasses of Tensor."""

from types import SimpleNamespace

import torch
from starling._session.late import Late
from torch import distributed
from torch.distributed.tensor import DTensor, Partial, init_device_mesh


class Annotated(torch.Tensor):
    """Like the tensors of fastai and MONAI."""


def test_they_become_ordinary_tensors(tmp_path, monkeypatch):
    monkeypatch.setenv("GLOO_SOCKET_IFNAME", "lo")
    distributed.init_process_group("gloo", f"file://{tmp_path}/group", rank=0, world_size=1)
    try:
        norm = DTensor.from_local(torch.tensor(2.0), init_device_mesh("cpu", (1,)), [Partial()])
        late, got = Late(SimpleNamespace()), []
        for value in norm, torch.tensor(2.0).as_subclass(Annotated):
            late.tensor("value", value, got.append)
            got.append(late.hold(value))
    finally:
        distributed.destroy_process_group()
    assert [(type(t), t.item()) for t in got] == [(torch.Tensor, 2)] * 4
