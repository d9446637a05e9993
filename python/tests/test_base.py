"""Frozen tensors with real agents: bases that are only hashed, and tensors that change without gradients."""

from __future__ import annotations

import pathlib
import shutil
from typing import Any

import numpy as np
import pytest
import starling
import torch
from attached import export, manifest, running
from mesh import Peer
from starling import base
from torch import nn

needs_agent = pytest.mark.skipif(not shutil.which("starling"), reason="the program starling is not on the PATH")
RELEASED = {"weight": "frozen", "codes": "frozen", "mask": "average"}  # as the released package declares them


class Adapted(nn.Module):
    def __init__(self, seed: int = 0, scaling: float = 2) -> None:
        super().__init__()
        torch.manual_seed(seed)
        self.weight = nn.Parameter(torch.randn(700, 400).T, requires_grad=False)
        self.lora_A = nn.Parameter(torch.ones(2), requires_grad=False)
        self.codes = nn.Parameter(torch.tensor([-3, 300], dtype=torch.int16), requires_grad=False)
        self.lora_B, self.scaling = nn.Parameter(torch.zeros(2)), scaling
        self.register_buffer("mask", torch.ones(2))


def count(peer: Peer, model: nn.Module, *names: str, **options: Any) -> None:
    """Run an agent for three steps, each of which adds one to the named tensors."""
    with running(peer) as socket, starling.session(model, socket=socket, **options) as mesh:
        for _ in range(3):
            for name in names:
                getattr(model, name).data += 1
            mesh.step()


def test_hashes() -> None:
    x = torch.randn(700, 400, generator=torch.Generator().manual_seed(0)).T
    assert len({base.digest(base.chunks(t)) for t in (x, x.contiguous(), x.bfloat16(), x.double())}) == 1
    assert max(part.numel() for part in base.chunks(x)) <= base.CHUNK < x.numel()
    before = base.describe({"x": x, "y": torch.tensor(1)}, base.chunks, base.MAX_LISTED)
    x[-1, -1] += 1
    assert len(before) == 1
    assert before != base.describe({"x": x, "y": torch.tensor(1)}, base.chunks, base.MAX_LISTED)


def test_a_base_is_read_once() -> None:
    tensors, read = {"x": torch.ones(3), "y": torch.ones(2)}, []
    base.identify(tensors, lambda t: read.append(len(t)) or base.chunks(t), 0)
    assert read == [3, 2]


def test_the_hash_of_a_float16_copy() -> None:
    def half(t: torch.Tensor) -> tuple[str, bool]:
        fields = base.identify({"x": t, "n": torch.arange(3)}, base.chunks, 0)
        return fields["half_hash"], fields["is_half"]

    x = torch.randn(700, 400, generator=torch.Generator().manual_seed(0)).T
    want, _ = half(x)
    assert [half(t) for t in (x.contiguous(), x.half())] == [(want, False), (want, True)]
    assert half(x.bfloat16())[0] == half(x.bfloat16().half())[0]
    x[-1] += 1
    assert half(x)[0] != want


@needs_agent
@pytest.mark.slow
def test_a_base_may_be_declared_or_hashed(tmp_path: pathlib.Path) -> None:
    old = Peer(tmp_path / "old")
    count(old, Adapted(), "lora_B", policies=RELEASED)
    count(old, Adapted(), "lora_B")
    old.wait_for('"mask" has the policy average in this run')
    saved = np.load(export(old, "model.npz"))
    assert saved["lora_B"].tolist() == [6, 6]
    assert np.array_equal(saved["weight"], Adapted().weight)

    new = Peer(tmp_path / "new")
    count(new, Adapted(), "lora_B", policies={"mask": "average"})
    count(new, Adapted(), "lora_B", policies=RELEASED)
    saved = np.load(export(new, "model.npz"))
    assert {name: x.tolist() for name, x in saved.items()} == {"lora_A": [1, 1], "lora_B": [6, 6], "mask": [1, 1]}
    assert manifest(new)["signature"] == manifest(old)["signature"], "they can be neighbours"

    for peer, model, policies, why in (
        (old, Adapted(seed=1), None, '"weight" of the frozen base has other values'),
        (new, Adapted(seed=1), None, '"weight" of the frozen base has other values'),
        (new, Adapted(seed=1), RELEASED, '"weight" differs from the frozen base of the run'),
        (new, Adapted(scaling=4), None, "lora_scale is 2 in the run and 4 in the trainer"),
    ):
        with running(peer) as socket, pytest.raises(starling.Refused, match=why):
            starling.session(model, socket=socket, policies=policies)


@needs_agent
@pytest.mark.parametrize(
    ("trained", "frozen", "where"),
    [(2, 2, "copied"), (2, 4_000_000, "shared"), pytest.param(5_000_000, 4_000_000, "copied", marks=pytest.mark.long)],
)
@pytest.mark.slow
def test_changes_without_gradients_are_saved(trained: int, frozen: int, where: str, tmp_path: pathlib.Path) -> None:
    peer = Peer(tmp_path / "a")
    for steps in (3, 6):
        model = nn.Module()
        model.w, model.ema = nn.Parameter(torch.ones(trained)), nn.Parameter(torch.zeros(frozen), requires_grad=False)
        count(peer, model, "w", "ema", parameters=where)
        assert (np.load(export(peer, "model.npz"))["ema"] == steps).all()
