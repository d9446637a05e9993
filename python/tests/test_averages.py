"""starling model export --average writes the averaged copy of a model that a script has saved."""

import copy
import json
import subprocess

import numpy as np
import pytest
import starling
import torch
from attached import running
from mesh import Peer
from starling._agent import archive, catalog, safetensors
from starling._agent.stream import Stream
from starling.model import DTYPE_NAMES
from starling.pytorch import Module
from torch import nn
from torch.optim.swa_utils import AveragedModel


def network():
    model = nn.Sequential(nn.Linear(40, 40), nn.BatchNorm1d(40), nn.Linear(40, 40), nn.Linear(40, 2))
    model[3].bias.requires_grad_(False)
    return model


class Shadows:
    """Like the EMA classes of diffusers and torch_ema."""

    def __init__(self, parameters):
        self.shadow_params = [p.detach().clone() for p in parameters]

    def state_dict(self):
        return {"decay": 0.5, "shadow_params": self.shadow_params, "collected_params": None}

    def load_state_dict(self, state):
        self.shadow_params = state["shadow_params"]


def follow(copies, originals):
    for average, t in zip(copies, originals):
        average.data.copy_((average + t) / 2)


def export(peer, name, *flags):
    command = ["starling", "model", "export", *flags, "agent.checkpoints", name]
    done = subprocess.run(command, cwd=peer.folder, capture_output=True, text=True, check=False)
    return done.stdout + done.stderr


def exported(peer, name, average):
    assert export(peer, name, "--average", average).startswith("wrote")
    path = peer.folder / name
    if path.suffix == ".npz":
        return dict(np.load(path))
    file = (path / "model.safetensors" if path.is_dir() else path).read_bytes()
    return {name: np.frombuffer(data, DTYPE_NAMES[t]).reshape(s) for (name, s, t), data in safetensors.read(file)}


def test_each_kind_of_average_is_exported_in_each_format(tmp_path):
    model, peer = network(), Peer(tmp_path / "a")
    trained = [p for p in model.parameters() if p.requires_grad]
    swa, plain, shadows, ema = AveragedModel(model), copy.deepcopy(model), Shadows(trained), copy.deepcopy(model)
    with running(peer) as socket:
        optimizer = starling.wrap(torch.optim.Adam(model.parameters(), 0.01), model, socket=socket)
        optimizer.mesh.state.add(swa=swa, plain=plain, shadows=shadows)  # and not ema
        for step in range(4):
            model(torch.randn(8, 40)).square().mean().backward()
            optimizer.step()
            swa.update_parameters(model)
            follow(plain.state_dict().values(), model.state_dict().values())
            follow(shadows.shadow_params, trained)
            follow(ema.parameters() if step % 2 else (), model.parameters())
        optimizer.mesh.close()
    names = [name for name, p in model.named_parameters() if p.requires_grad]
    wanted = {
        "swa": swa.module.state_dict(),
        "plain": plain.state_dict(),
        "shadows": {**model.state_dict(), **dict(zip(names, shadows.shadow_params))},
        "ema": ema.state_dict(),
    }
    for average, state in wanted.items():
        assert not state["0.weight"].equal(model[0].weight)
        for name in ("one.safetensors", "one.npz", "folder/"):
            np.testing.assert_equal(exported(peer, name, average), {k: t.numpy() for k, t in state.items()})
    assert '["swa" "plain" "shadows" "ema"]' in export(peer, "x.npz", "--average", "optimizer")
    assert '--average "swa"' in export(peer, "x.npz")
    np.testing.assert_equal(np.load(peer.folder / "x.npz")["0.weight"], model[0].weight.detach().numpy())


def found(model, state):
    return {label: list(tensors) for label, tensors in Module(model).averages(state).items()}


def test_a_list_in_another_order_is_not_an_average():
    model = network()
    shadows = Shadows(model.parameters())
    assert found(model, shadows.state_dict()) == {"": [name for name, _ in model.named_parameters()]}
    shadows.shadow_params[0], shadows.shadow_params[4] = shadows.shadow_params[4], shadows.shadow_params[0]
    assert found(model, shadows.state_dict()) == {}


def test_the_average_of_a_part_needs_a_unique_original():
    model = nn.ModuleDict({"generator": nn.Linear(3, 4), "a": nn.Linear(4, 1), "b": nn.Linear(4, 1)})
    assert found(model, AveragedModel(model.generator).state_dict()) == {"": ["generator.weight", "generator.bias"]}
    assert found(model, AveragedModel(model.a).state_dict()) == {}
    assert found(model, nn.Sequential(nn.Linear(3, 4), nn.Linear(4, 9)).state_dict()) == {}


def test_an_object_with_several_models():
    model = nn.Linear(2, 2)
    holder = nn.ModuleDict({"online": model, "slow": copy.deepcopy(model)})
    assert found(model, holder.state_dict()) == {"": ["weight", "bias"]}
    holder["fast"] = copy.deepcopy(model)
    assert list(found(model, holder.state_dict())) == [".slow", ".fast"]


def test_tied_weights_are_found_under_their_declared_name():
    model = nn.Sequential(nn.Embedding(5, 2), nn.Linear(2, 5, bias=False))
    model[1].weight = model[0].weight
    assert found(model, AveragedModel(model).state_dict()) == {"": ["0.weight"]}


@pytest.mark.parametrize("ranks", [1, 2])
def test_the_catalog_locates_the_values_and_survives_a_restart(ranks):
    model = Module(nn.Linear(2, 2))
    average = nn.Linear(2, 2).bfloat16().state_dict()
    states = {"other (Adam)": {"moment": torch.ones(2000)}, "ema (Linear)": average}
    entries = {key: archive.Entry.of(state, model) for key, state in states.items()}
    for _ in range(2):
        blob = b"".join(archive.encode(entries) if ranks == 1 else archive.join([archive.sections(entries)] * ranks))
        end = len(blob) - len(catalog.END) - 8
        (listed,) = json.loads(blob[end - int.from_bytes(blob[end : end + 8], "little") : end])
        bias = listed["tensors"]["bias"]
        assert (listed["name"], bias["dtype"], bias["shape"]) == ("ema", "BF16", [2])
        assert blob[bias["offset"] : bias["offset"] + 4] == archive.bytes_of(average["bias"])
        entries = archive.decode(Stream.of(blob), 0, ranks)
        assert entries["ema (Linear)"].load(model)["weight"].equal(average["weight"])
