"""Absent layers on the software device: the order of copies and kernels, moving a model, and running out of memory."""

import gc
from types import SimpleNamespace

import device
import pytest
import torch

pytest.importorskip("transformers")

import layered
from layered import adapt, create, differing, limit_for, load, peer, resident_layers, train
from starling._layers import budget, copies, kernels, plan, residency, shortage
from starling.link import Refused

pytestmark = [
    pytest.mark.skipif(not device.AVAILABLE, reason=device.UNAVAILABLE),
    pytest.mark.filterwarnings("ignore"),
]
GPU = "gpu:0"
LAYER = 163_840  # bytes


@pytest.fixture(scope="module")
def llama(tmp_path_factory):
    return create(tmp_path_factory.mktemp("layers"))


@pytest.fixture(autouse=True)
def empty_device(monkeypatch):
    monkeypatch.setenv("USE_HUB_KERNELS", "0")  # that library knows only the real backends
    for name in "Stream", "Event", "stream", "current_stream":  # importing device_group replaces them
        monkeypatch.delitem(vars(device.backend), name, raising=False)
    copies.copier.cache_clear()
    residency.window.clear()
    gc.collect()


@pytest.mark.parametrize(
    ("options", "has_room", "streams"),
    [
        ({"device_map": GPU}, True, True),
        ({"device_map": GPU}, False, True),
        ({"device_map": GPU, "bits": "4"}, True, True),
        ({}, True, True),
        ({}, True, False),
    ],
)
def test_a_script_gets_the_bits_of_a_whole_model(llama, tmp_path, monkeypatch, options, has_room, streams):
    monkeypatch.setattr(budget, "host_has_room", lambda _: has_room)
    if not streams:
        monkeypatch.setattr("starling._layers.window.copier", lambda _: copies.Copier())
    results = []
    for limit in None, limit_for(llama, 1, **options):
        with peer(tmp_path, limit), device.allocating() as allocator:
            model = adapt(load(llama, **options)).to(GPU)
            assert resident_layers(model) == (1 if limit else 6)
            results.append(layered.everything(model, tmp_path / str(limit)))
        assert allocator.faults == set()
    assert differing(*results) == []


@pytest.mark.parametrize(
    ("omitted", "faults"),
    [
        (None, set()),
        ((device.Backend.Stream, "synchronize"), {"used before its copy has ended"}),
        ((copies.StreamCopier, "use"), {"reused before its kernel has run"}),
    ],
)
def test_kernels_and_copies_keep_their_order_on_a_busy_device(llama, tmp_path, monkeypatch, omitted, faults):
    if omitted:
        monkeypatch.setattr(*omitted, lambda *_: None)
    with peer(tmp_path, limit_for(llama, 0)), device.allocating() as allocator:
        train(adapt(load(llama, device_map=GPU)), steps=3)
    assert allocator.launched > 200 and allocator.faults == faults


@pytest.mark.parametrize("options", [{"device_map": GPU}, {"device_map": "auto"}, {}], ids=str)
def test_free_memory_sets_the_limit_and_the_model_is_never_whole(llama, tmp_path, options):
    limit = limit_for(llama, 1)
    with peer(tmp_path), device.allocating(int(limit / plan.WEIGHT_SHARE) + 1) as allocator:
        model = load(llama, **options).to(GPU)
        with torch.no_grad():
            model(input_ids=layered.IDS[:1, :2].to(GPU))
        assert resident_layers(model) == 1
    assert allocator.peak < limit + LAYER


def test_only_a_known_kernel_gets_the_address_of_an_absent_weight(llama, tmp_path):
    library = SimpleNamespace(_ctypes_nf4_dequant=lambda weight: weight.data_ptr() and weight.cpu())
    with peer(tmp_path, limit_for(llama, 0)):
        weight = load(llama, device_map=GPU).model.layers[0].mlp.up_proj.weight.detach().t()
    with pytest.raises(Refused, match="a kernel from outside PyTorch .*: train without that kernel"):
        library._ctypes_nf4_dequant(weight)
    kernels.axolotl(library)
    assert torch.equal(library._ctypes_nf4_dequant(weight), weight.cpu())


def test_a_model_can_be_saved_over_its_own_files(tmp_path):
    path = create(tmp_path, dtype=torch.float32)
    with peer(tmp_path):
        expected = {name: t.clone() for name, t in load(path).state_dict().items()}
    for size in "300kB", "300kB", "200kB":
        with peer(tmp_path, 400_000):
            load(path, device_map=GPU).save_pretrained(path, max_shard_size=size)
    with peer(tmp_path):
        assert differing(load(path).state_dict(), expected) == []


def test_a_device_below_two_layers_is_refused(llama, tmp_path):
    needs = "gpu:0 has 300kB free, which is less than two layers .*: give this peer at least 380.2kB"
    with peer(tmp_path), device.allocating(300_000), pytest.raises(SystemExit, match=needs):
        load(llama).to(GPU)


def test_a_model_that_is_too_large_for_the_host_becomes_whole_on_its_device(llama, tmp_path, monkeypatch):
    monkeypatch.setattr(budget, "of_host", lambda: budget.Memory(1000, 1000))
    with peer(tmp_path), device.allocating():
        model = load(llama)
        assert resident_layers(model) == 0
        assert resident_layers(model.to(GPU)) == 6


def test_a_trainer_that_runs_out_of_memory_keeps_fewer_layers_and_repeats_the_pass(llama, tmp_path, capsys):
    with peer(tmp_path), device.allocating() as roomy:
        expected, losses, _ = layered.fine_tune(llama, tmp_path, GPU)
    gc.collect()
    with peer(tmp_path), device.allocating(roomy.peak - 2 * LAYER):
        found, found_losses, resident = layered.fine_tune(llama, tmp_path, GPU)
    assert "gpu:0 ran out of memory, so this peer keeps" in capsys.readouterr().err
    assert resident < 4 and differing(found, expected) == [] and found_losses == losses


def test_the_next_start_of_another_loop_keeps_fewer_layers(llama, tmp_path, monkeypatch):
    with peer(tmp_path), device.allocating():
        model = adapt(load(llama, device_map=GPU))
        monkeypatch.setattr("sys.last_value", torch.OutOfMemoryError("gpu out of memory"), raising=False)
        shortage._note_shortage()
        assert resident_layers(model) == 6
    with peer(tmp_path), device.allocating():
        assert resident_layers(load(llama, device_map=GPU)) == 3
