"""Wrappers that run a model on several devices do not change the names of its tensors."""

import shutil
import sys

import pytest
import torch
from mesh import HERE, SCRIPTS, Peer
from starling._torch import names
from starling.pytorch import Module
from torch import nn

DDP = nn.parallel.DistributedDataParallel
compiled = getattr(torch, "compile", lambda module: module)
WRAPPERS = {
    "DDP": DDP,
    "DataParallel": nn.DataParallel,
    "DDP of compile": lambda m: DDP(compiled(m)),
    "compile of DDP": lambda m: compiled(DDP(m)),
}


def network():
    torch.manual_seed(0)
    layers = nn.ModuleDict({"module": nn.Linear(2, 2).requires_grad_(False), "norm": nn.BatchNorm1d(2)})
    layers.register_buffer("table", torch.rand(3), persistent=False)
    return layers


def identity(model):
    module = Module(model, {"*module.weight": "base"})
    return module.tensors, module.describe(), b"".join(module.save_buffers()[0])


@pytest.mark.parametrize("wrapper", WRAPPERS.values(), ids=WRAPPERS)
@pytest.mark.parametrize("inside", [lambda m: m, lambda m: nn.ModuleDict({"g": m})], ids=["outermost", "in a dict"])
def test_a_wrapped_model_has_the_identity_of_a_plain_one(group, wrapper, inside):
    assert identity(inside(wrapper(network()))) == identity(inside(network()))


def test_policies_for_the_former_names_keep_their_meaning():
    model = nn.DataParallel(nn.Sequential(nn.Linear(2, 2)))
    needs = [names.need_wrappers(model, {pattern: "keep"}) for pattern in ("module.0.*", "*.0.bias", "0.*", "*bias")]
    assert needs == [True, True, False, False]


@pytest.mark.skipif(not shutil.which("starling"), reason="the program starling is not on the PATH")
@pytest.mark.slow
def test_a_run_with_the_former_names_resumes(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(HERE / "testdata" / "starling-0.1.0.zip"))
    peer = Peer(tmp_path / "a", sys.executable, SCRIPTS / "data_parallel.py")
    try:
        peer.end()
        monkeypatch.undo()
        peer.start()
        peer.end()
    finally:
        peer.kill()
    assert peer.wait_for(r"(?m)^ends (.*)") == "6.0"
