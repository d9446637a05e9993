"""Small models of which only some layers are resident, and what scripts do with them."""

import copy
import functools
import os
import weakref
from contextlib import contextmanager

import peft
import pytest
import safetensors.torch
import torch
import transformers
from starling._frameworks.huggingface import repeating
from starling._layers import loading, plan, residency, stack
from transformers import modeling_utils

SIZES = {
    "hidden_size": 64,
    "intermediate_size": 128,
    "num_hidden_layers": 6,
    "num_attention_heads": 4,
    "vocab_size": 96,
}
CONFIGS = {
    "llama": lambda: transformers.LlamaConfig(**SIZES),
    "gpt2": lambda: transformers.GPT2Config(n_embd=64, n_layer=6, n_head=4, vocab_size=96, n_positions=32),
    "mixtral": lambda: transformers.MixtralConfig(**SIZES, num_key_value_heads=4, num_local_experts=2),
}
IDS = torch.arange(32).view(2, 16) * 7 % 96


@functools.cache
def attach():
    loading.attach(modeling_utils)
    repeating.attach(transformers)


def create(folder, kind="llama", dtype=torch.bfloat16):
    """Save a random model, and return its folder."""
    torch.manual_seed(0)
    transformers.AutoModelForCausalLM.from_config(CONFIGS[kind](), dtype=dtype).save_pretrained(folder / kind)
    return folder / kind


@contextmanager
def peer(folder, limit=None):
    """Give this process the state of a new peer. A limit is in bytes."""
    attach()
    with pytest.MonkeyPatch.context() as patch, torch.compiler.set_stance("force_eager"):  # for bitsandbytes
        patch.setattr(residency, "_stacks", weakref.WeakKeyDictionary())
        patch.setenv("STARLING_LAYER_CACHE", os.fspath(folder / "cache"))
        patch.setenv("STARLING_WEIGHT_LIMIT", str(limit or ""))
        yield


def load(path, bits=None, dtype=torch.float32, **options):
    """Load a model as a script would."""
    if bits:
        four = {"load_in_4bit": True, "bnb_4bit_quant_type": "nf4", "bnb_4bit_use_double_quant": bits == "4 double"}
        options["quantization_config"] = transformers.BitsAndBytesConfig(
            **{"load_in_8bit": True} if bits == "8" else four
        )
    return transformers.AutoModelForCausalLM.from_pretrained(path, dtype=dtype, **options)


def limit_for(path, resident, **options):
    """Return the limit under which a model has some resident layers."""
    with peer(path.parent):
        model = load(path, **options)
    sizes = plan.Plan([stack.Stack(model, model.device)], model.device)
    return sizes.least + resident * sizes.blocks[0].size


def resident_layers(model):
    return sum(not block.is_absent for each in residency.within(model) for block in each.blocks)


def adapt(model, **options):
    torch.manual_seed(1)
    targets = ["q_proj", "v_proj"] if model.config.model_type == "mixtral" else "all-linear"
    return peft.get_peft_model(model, peft.LoraConfig(r=4, lora_dropout=0.1, target_modules=targets, **options))


def train(model, steps=2):
    """Take some steps, and return the trained parameters."""
    trained = {name: p for name, p in model.named_parameters() if p.requires_grad}
    optimizer = torch.optim.SGD(trained.values(), lr=0.5)
    ids = IDS.to(model.device)
    model.train()
    for _ in range(steps):
        optimizer.zero_grad()
        model(input_ids=ids, labels=ids).loss.backward()
        optimizer.step()
    return {name: p.detach().cpu() for name, p in trained.items()}


def fine_tune(path, folder, device="cpu"):
    """Return the adapter, the logged losses and the resident layers of a Trainer."""
    settings = transformers.TrainingArguments(
        folder, max_steps=2, gradient_accumulation_steps=2, per_device_train_batch_size=2, learning_rate=0.1,
        logging_steps=1, save_strategy="no", report_to=[], optim="sgd", use_cpu=True, disable_tqdm=True,
    )  # fmt: skip
    settings.__dict__["_setup_devices"] = torch.device(device)  # it knows only the real backends
    rows = [{"input_ids": row, "labels": row} for row in torch.cat([IDS + i for i in range(4)]) % 96]
    model = adapt(load(path))
    trainer = transformers.Trainer(model, settings, train_dataset=rows)
    trainer.accelerator.state._shared_state["device"] = torch.device(device)
    try:
        trainer.train()
    finally:
        trainer.accelerator.state._reset_state(reset_partial_state=True)
    trained = {name: p.detach().cpu() for name, p in model.named_parameters() if p.requires_grad}
    return trained, [entry["loss"] for entry in trainer.state.log_history[:-1]], resident_layers(model)


def everything(model, folder):
    """Train a model with an adapter, and return all results that a script can get from it."""
    results = train(model)
    ids = IDS.to(model.device)
    with torch.no_grad(), model.disable_adapter():
        results["reference"] = model(input_ids=ids).logits
    with torch.inference_mode():
        results["inference"] = model(input_ids=ids).logits
    results["copy"] = copy.deepcopy(model).eval()(input_ids=ids).logits.detach()
    results["generated"] = model.generate(input_ids=ids[:1], max_new_tokens=4, do_sample=False)
    model.save_pretrained(folder / "adapter")
    merged = model.merge_and_unload()
    results["merged"] = merged(input_ids=ids).logits.detach()
    merged.save_pretrained(folder / "merged")
    torch.save(merged.state_dict(), folder / "state.pt")
    results |= {f"state {name}": t for name, t in torch.load(folder / "state.pt").items()}
    for file in folder.glob("*/*.safetensors"):
        results |= {f"{file.name} {name}": t for name, t in safetensors.torch.load_file(file).items()}
    return {name: t.cpu() for name, t in results.items()}


def differing(found, expected):
    """Return the names of the results that are not the same in every bit."""
    assert found.keys() == expected.keys()
    return [name for name, t in expected.items() if t.dtype != found[name].dtype or not torch.equal(t, found[name])]
