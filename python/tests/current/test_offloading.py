"""Layers that accelerate keeps on the host or on a disk."""

import accelerate
import peft
import pytest
import starling
import torch
from forked import Host
from starling.pytorch import Module
from torch import nn


def network(seed, folder=None):
    torch.manual_seed(seed)
    model = nn.Sequential(nn.Linear(8, 8), nn.Linear(8, 8))
    if folder:
        accelerate.dispatch_model(model, {"0": "disk", "1": "cpu"}, main_device="cpu", offload_dir=folder)
    return model


def adapted(seed, folder=None):
    return peft.get_peft_model(network(seed, folder), peft.LoraConfig(target_modules=["1"]))


def test_a_base_is_known_by_its_values_wherever_they_are(tmp_path):
    whole, same, other = (
        Module(m).describe()["base"] for m in (adapted(1), *(adapted(i, tmp_path / str(i)) for i in (1, 2)))
    )
    assert whole == same
    assert whole[0]["hash"] != other[0]["hash"]


def test_an_adapter_resumes_with_another_device_map(tmp_path):
    def script(folder):
        model = adapted(1, folder)
        optimizer = starling.wrap(torch.optim.SGD([p for p in model.parameters() if p.requires_grad], 0.1), model)
        for _ in range(3):
            model(torch.ones(1, 8)).sum().backward()
            optimizer.step()
        return optimizer.mesh.steps

    host = Host(tmp_path / "a")
    assert [host.run(lambda folder=folder: script(folder)) for folder in (tmp_path / "offloaded", None)] == [3, 6]


def test_an_offloaded_layer_that_is_trained_is_refused(tmp_path):
    with pytest.raises(starling.Refused, match='"0.weight" is trained, but device_map has offloaded it'):
        Module(network(1, tmp_path))
