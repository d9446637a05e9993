"""A model with absent layers gives the results of a whole one, or a message. test_layer_runs.py has real runs."""

import errno
import gc
import os
import random
import sys
import weakref

import layered
import numpy as np
import peft
import pytest
import safetensors
import starling.pytorch
import torch
import transformers
from layered import adapt, create, differing, limit_for, load, peer, resident_layers, train
from starling._layers import budget, copies, plan, residency, store
from starling._layers.absent import Absent
from starling.link import Refused

pytestmark = pytest.mark.filterwarnings("ignore")


@pytest.fixture(scope="module")
def llama(tmp_path_factory):
    return create(tmp_path_factory.mktemp("layers"))


def both(path, folder, script, resident=1, **options):
    """Return what a script gives with the whole model, and with some resident layers."""
    results = []
    for limit in None, limit_for(path, resident, **options):
        with peer(folder, limit):
            model = load(path, **options)
            assert resident_layers(model) == (resident if limit else 6)
            results.append(script(model, folder / str(limit)))
    return results


@pytest.mark.parametrize(
    ("kind", "options", "checkpointing"),
    [
        ("llama", {}, None),
        ("llama", {"dtype": torch.bfloat16}, {"use_reentrant": False}),
        pytest.param("llama", {"bits": "4"}, None, marks=pytest.mark.long),
        ("llama", {"bits": "4 double", "dtype": torch.bfloat16}, {"use_reentrant": True}),
        pytest.param("llama", {"bits": "8"}, {"use_reentrant": False}, marks=pytest.mark.long),
        ("gpt2", {"device_map": "auto"}, None),
        ("mixtral", {}, None),
    ],
)
def test_a_script_gets_the_bits_of_a_whole_model(tmp_path, kind, options, checkpointing):
    def script(model, folder):
        if "bits" in options:
            model = peft.prepare_model_for_kbit_training(model, use_gradient_checkpointing=False)
        if checkpointing:
            model.gradient_checkpointing_enable(checkpointing)
            model.enable_input_require_grads()
        before = resident_layers(model)
        results = layered.everything(adapt(model), folder)
        assert resident_layers(model) == before
        return results

    assert differing(*both(create(tmp_path, kind), tmp_path, script, **options)) == []


@pytest.mark.parametrize(
    "options",
    [
        {"use_dora": True},
        {"init_lora_weights": "pissa"},
        {"modules_to_save": ["layers.0.mlp.up_proj"]},
        {"target_parameters": ["up_proj.weight"]},
    ],
    ids=str,
)
def test_adapters_that_read_or_change_the_base(llama, tmp_path, options):
    def script(model, folder):
        config = peft.LoraConfig(r=4, target_modules=["q_proj", "v_proj"], **options)
        torch.manual_seed(1)
        return layered.everything(peft.get_peft_model(model, config), folder)

    assert differing(*both(llama, tmp_path, script)) == []


def test_writes_reach_the_views_of_a_weight_but_not_its_copies(llama, tmp_path):
    def script(model, _):
        copied = {name: t.double() for name, t in model.state_dict().items()}
        for t in model.state_dict().values():
            t[:3].mul_(2)
        with torch.no_grad():
            torch._foreach_add_(list(model.half().float().parameters()), 0.01)
        return {**copied, "logits": model(input_ids=layered.IDS).logits}

    assert differing(*both(llama, tmp_path, script)) == []


@pytest.mark.parametrize("bits", ["4 double", "8"])
def test_a_model_that_was_saved_quantised(llama, tmp_path, bits):
    with peer(tmp_path):
        load(llama, bits).save_pretrained(tmp_path / "packed")
    assert differing(*both(tmp_path / "packed", tmp_path, lambda model, _: train(adapt(model)))) == []


def test_a_pickled_model(llama, tmp_path):
    with peer(tmp_path):
        model = load(llama)
    model.config.save_pretrained(tmp_path / "pickled")
    torch.save(model.state_dict(), tmp_path / "pickled/pytorch_model.bin")
    assert differing(*both(tmp_path / "pickled", tmp_path, lambda model, _: train(adapt(model)))) == []


@pytest.mark.parametrize("options", [{}, {"bits": "4"}, {"bits": "8"}], ids=str)
def test_peers_have_the_same_base_whatever_their_limits(llama, tmp_path, options):
    whole, limited = both(llama, tmp_path, lambda m, _: starling.pytorch.Module(adapt(m)).describe(), **options)
    assert whole["base"] and limited == whole


@pytest.mark.parametrize(("bits", "autocast"), [(None, False), (None, True), ("4", False)])
def test_two_layers_are_in_memory_and_the_next_is_read_ahead(llama, tmp_path, monkeypatch, bits, autocast):
    alive, peaks, awaited = weakref.WeakSet(), [], []
    load_one = copies.HostCopier.load

    def counted(self, recipe):
        values = load_one(self, recipe)
        alive.add(values.untyped_storage())
        peaks.append(sum(storage.nbytes() for storage in list(alive)))
        return values

    def fetch(layer, recipe, original=residency.window.fetch):
        awaited.append(recipe not in residency.window._copies.get(layer, ()))
        return original(layer, recipe)

    with peer(tmp_path, limit_for(llama, 0, bits=bits)), torch.autocast("cpu", enabled=autocast):
        model = adapt(load(llama, bits))
        monkeypatch.setattr(copies.HostCopier, "load", counted)
        train(model, steps=3)
        monkeypatch.setattr(residency.window, "fetch", fetch)
        train(model, steps=1)
        layer = next(residency.within(model)).blocks[0].size
    assert 0 < max(peaks) <= 2 * layer
    assert len(awaited) > 60 and sum(awaited) == 0


def test_a_model_that_fits_is_left_alone(llama, tmp_path):
    with peer(tmp_path):
        model = load(llama, "4")
        assert starling.pytorch.Module(adapt(model)).figures() == {}
    assert not any(isinstance(p, Absent) for p in model.parameters())
    assert not (tmp_path / "cache").exists()


def test_free_memory_sets_the_limit(llama, tmp_path, monkeypatch):
    free = int(limit_for(llama, 1) / plan.WEIGHT_SHARE) + 1
    monkeypatch.setattr(budget, "of", lambda _: budget.Memory(free, 2 * free))
    with peer(tmp_path):
        assert resident_layers(load(llama)) == 1
    monkeypatch.setenv("STARLING_HOST_PEERS", "3")
    with peer(tmp_path):
        assert resident_layers(load(llama)) == 0


def test_the_limit_of_a_cgroup_counts(tmp_path):
    files = {
        "proc/self/cgroup": "0::/job/step\n",
        "sys/fs/cgroup/job/step/memory.max": "max\n",
        "sys/fs/cgroup/job/memory.max": "9000\n",
        "sys/fs/cgroup/job/memory.stat": "anon 1000\nfile 5000\nshmem 500\n",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert budget.of_host(tmp_path) == (7500, 9000)


def test_two_models_share_the_limit(llama, tmp_path):
    with peer(tmp_path):
        expected = load(llama)(input_ids=layered.IDS).logits
    with peer(tmp_path, limit_for(llama, 3)):
        first, second = load(llama), load(llama)
        assert (resident_layers(first), resident_layers(second)) == (0, 2)
    assert torch.equal(first(input_ids=layered.IDS).logits, expected)


def test_a_later_run_converts_nothing_and_another_model_does(tmp_path, monkeypatch):
    import bitsandbytes

    path, calls, quantise = create(tmp_path), [], bitsandbytes.functional.quantize_4bit
    limit = limit_for(path, 0, bits="4")
    monkeypatch.setattr(bitsandbytes.functional, "quantize_4bit", lambda *a, **k: calls.append(1) or quantise(*a, **k))

    def run(bits="4"):
        calls.clear()
        with peer(tmp_path, limit):
            return train(adapt(load(path, bits))), len(calls)

    (first, converted), (second, again) = run(), run()
    assert (converted, again, differing(second, first)) == (42, 0, [])
    assert run("4 double")[1] > 0
    for file in (tmp_path / "cache").iterdir():
        os.truncate(file, 500)
    repaired, converted = run()
    assert (converted, differing(repaired, first)) == (42, [])
    os.utime(path / "model.safetensors", ns=(0, 0))
    assert run()[1] == 42


def test_the_files_of_changed_weights_end_with_them(llama, tmp_path):
    with peer(tmp_path, limit_for(llama, 0)):
        model = adapt(load(llama))
        assert not (tmp_path / "cache").exists()  # a cast needs no copy
        for _ in range(3):
            model.merge_adapter()
            model.unmerge_adapter()
        assert len(os.listdir(tmp_path / "cache")) == 42
    del model
    residency.window.clear()
    gc.collect()
    assert os.listdir(tmp_path / "cache") == []


@pytest.mark.parametrize("bits", ["4", "8"])
def test_merging_on_a_full_device_frees_the_weights_that_the_mesh_refers_to(llama, tmp_path, monkeypatch, bits):
    results = []
    for is_full in False, True:
        with peer(tmp_path), monkeypatch.context() as patch:
            model = adapt(load(llama, bits))
            joined = starling.pytorch.Module(model)
            train(model)
            if is_full:
                patch.setattr(budget, "of", lambda _: budget.Memory(1000, 1000))
            results.append(model.merge_and_unload().state_dict())
            assert sum(isinstance(t, Absent) for t in joined.base.values()) == 42 * is_full
    assert differing(*results) == []


def test_unfrozen_layers_come_back(llama, tmp_path):
    def script(model, _):
        model = adapt(model)
        model.base_model.model.model.layers[0].mlp.up_proj.base_layer.requires_grad_()
        starling.pytorch.Module(model)
        return train(model)

    assert differing(*both(llama, tmp_path, script)) == []


def test_a_backward_pass_that_runs_out_of_memory_is_repeated_without_its_gradients(llama, tmp_path, monkeypatch):
    with peer(tmp_path):
        expected, *_ = layered.fine_tune(llama, tmp_path)
    fetch, reads = residency.window.fetch, []

    def failing(layer, recipe):
        reads.append(layer)
        if len(reads) == 4 * 4 * 7 - 12:  # near the end of the second backward pass
            assert torch._C._current_graph_task_id() >= 0
            raise torch.OutOfMemoryError("out of memory")
        return fetch(layer, recipe)

    with peer(tmp_path, limit_for(llama, 2)):
        monkeypatch.setattr(residency.window, "fetch", failing)
        found, _, resident = layered.fine_tune(llama, tmp_path)
    assert resident == 1 and differing(found, expected) == []


def test_a_repeated_pass_draws_the_same_random_numbers(llama, tmp_path, monkeypatch):
    compute_loss, draws = transformers.Trainer.compute_loss, []

    def failing_once(*args, **options):
        draws.append((random.random(), np.random.rand(), torch.rand(()).item()))
        if len(draws) == 2:
            raise torch.OutOfMemoryError("out of memory")
        return compute_loss(*args, **options)

    monkeypatch.setattr(transformers.Trainer, "compute_loss", failing_once)
    with peer(tmp_path, limit_for(llama, 2)):
        layered.fine_tune(llama, tmp_path)
    assert draws[0] != draws[1] == draws[2]


def test_full_fine_tuning_is_refused(llama, tmp_path):
    needs = r"does not fit in 541kB, and only frozen layers .* add an adapter .* about 4MB to train them"
    with peer(tmp_path, 541_000), pytest.raises(SystemExit, match=needs):
        starling.pytorch.Module(load(llama))


def test_a_limit_below_two_layers_is_refused_with_one_that_works(llama, tmp_path):
    needs = "--memory is 300kB, which is less than two layers and .*: give this peer --memory 380.2kB or more"
    with peer(tmp_path, 300_000), pytest.raises(SystemExit, match=needs):
        load(llama)
    with peer(tmp_path, 380_200):
        starling.pytorch.Module(adapt(load(llama)))


def test_unsloth_is_refused(llama, tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "unsloth", sys)
    needs = "all weights of LlamaForCausalLM must stay in memory, because Unsloth replaces .* --memory 1.1MB or more"
    with peer(tmp_path, 600_000), pytest.raises(SystemExit, match=needs):
        load(llama)


def test_without_a_limit_such_a_model_gets_a_line_and_its_chance(llama, tmp_path, monkeypatch, capsys):
    monkeypatch.setitem(sys.modules, "unsloth", sys)
    monkeypatch.setattr(budget, "of", lambda _: budget.Memory(600_000, 600_000))
    with peer(tmp_path):
        assert not any(isinstance(p, Absent) for p in load(llama).parameters())
    assert "cpu has 600kB free, but all weights of LlamaForCausalLM must stay" in capsys.readouterr().err


def test_a_model_without_known_layers_is_refused(tmp_path):
    model = adapt(transformers.AutoModelForCausalLM.from_config(layered.CONFIGS["llama"]()))
    with peer(tmp_path, 600_000), pytest.raises(SystemExit, match=r"no layers were found .* --memory 1\.1MB or more"):
        starling.pytorch.Module(model)


def test_a_full_disk_leaves_no_file(llama, tmp_path, monkeypatch):
    def fail(_):
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    limit = limit_for(llama, 0, bits="4")
    monkeypatch.setattr(os, "fsync", fail)
    needs = r"cannot write a layer to .*cache \(No space left on device\): free space .* needs [\d.]+[kM]B of memory"
    with peer(tmp_path, limit), pytest.raises(SystemExit, match=needs):
        load(llama, "4")
    assert os.listdir(tmp_path / "cache") == []


@pytest.mark.parametrize("size", [3, 200, 100_000])
def test_a_damaged_model_gets_the_message_of_its_library(tmp_path, size):
    path = create(tmp_path)
    os.truncate(path / "model.safetensors", size)
    with peer(tmp_path, 500_000), pytest.raises(safetensors.SafetensorError):
        load(path)


@pytest.mark.parametrize("change", ["has changed", "cannot be read"])
def test_a_file_that_changes_stops_the_training(tmp_path, change):
    path = create(tmp_path)
    with peer(tmp_path, limit_for(path, 0)):
        model = adapt(load(path))
        train(model)
        if change == "has changed":
            with open(path / "model.safetensors", "r+b") as file:
                file.seek(-100, os.SEEK_END)
                file.write(bytes(100))
        else:
            os.truncate(path / "model.safetensors", 100)
        with pytest.raises(Refused, match=f"model.safetensors {change}.* reads layers from it: .* of memory"):
            train(model)


@pytest.mark.parametrize("bits", [None, "4"])
def test_a_buffer_that_is_reused_too_early_is_found_at_the_start(llama, tmp_path, monkeypatch, bits):
    fetch, reads = residency.window.fetch, []

    def stale(layer, recipe):
        """Give a right forward pass, and wrong values once another layer has been read."""
        reads.append(layer)
        return fetch(layer, recipe) if len(set(reads)) == 1 else fetch(layer, recipe).flip(0)

    with peer(tmp_path, limit_for(llama, 0, bits=bits)):
        model = adapt(load(llama, bits))
        monkeypatch.setattr(residency.window, "fetch", stale)
        with pytest.raises(Refused, match=r'"model.layers.0.self_attn.q_proj.weight" gives another gradient on cpu'):
            starling.pytorch.Module(model)


def test_sizes_are_rounded_up():
    assert [store.size_text(n) for n in (0, 999, 1000, 1001, 6e9, 6.01e9)] == [
        "0B", "999B", "1kB", "1.1kB", "6GB", "6.1GB",
    ]  # fmt: skip
