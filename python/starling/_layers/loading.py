"""Lets from_pretrained of transformers 5 load a model of which some layers are absent.

The loader gets absent tensors in place of the files. A weight that it only renames and casts stays in the model's own
file. It converts any other weight by itself, and the result goes to the cache.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

import torch
from torch import nn

from .._hooks.patches import around, by_name
from .._refusal import refuse
from ..link import Refused
from . import absent, parameters, residency, store
from .cache import Cache
from .copies import HOST, Recipe
from .stack import Block, Stack

IN_ONE_THREAD = "HF_DEACTIVATE_ASYNC_LOAD"

_loading: ContextVar[Loading | None] = ContextVar("loading", default=None)


def attach(module: Any) -> None:
    """Patch transformers.modeling_utils. Before version 5, all models are loaded whole."""
    if (core := sys.modules.get("transformers.core_model_loading")) is None:
        return
    around(module, "_get_device_map", _choose_devices)
    around(module, "caching_allocator_warmup", _warm_up)
    around(module.PreTrainedModel, "_load_pretrained_model", _load)
    around(module.PreTrainedModel, "_apply", _apply)
    around(core.WeightRenaming, "convert", _convert)
    around(core.WeightConverter, "convert", _convert)


def _obstacle(quantizer: Any, devices: set[Any]) -> str:
    """Return why no layer of a model can be absent, or an empty string."""
    method = getattr(getattr(quantizer, "quantization_config", None), "quant_method", "bitsandbytes")
    if "unsloth" in sys.modules:
        return "Unsloth replaces the code of its layers"
    if method != "bitsandbytes":
        return f"it is quantised with {getattr(method, 'value', method)}, and not with bitsandbytes"
    if int(os.environ.get("WORLD_SIZE") or 1) > 1 or os.environ.get("ACCELERATE_USE_DEEPSPEED") == "true":
        return "it trains in a process group"
    if len(devices) > 1 or "disk" in devices:
        return "its device_map has several places"
    return ""


def _device(name: Any) -> torch.device:
    return torch.empty(0, device=name).device


def _choose_devices(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
    """Keep device_map="auto" from offloading a model that the only device can read, which trains faster."""
    call = by_name(original, args, options)
    accelerator = torch.accelerator.current_accelerator() if torch.accelerator.is_available() else None
    is_open = isinstance(call["device_map"], str) and not call["max_memory"]
    if is_open and (accelerator is None or torch.accelerator.device_count() == 1):
        device = _device(accelerator or HOST)
        stack = Stack(call["model"], device, _obstacle(call["hf_quantizer"], {device}))
        if residency.absent_with(stack, device):
            return {"": "cpu" if device == HOST else device}
    return original(*args, **options)


def _warm_up(original: Callable[..., Any], *args: Any, **options: Any) -> None:
    """It would allocate the memory of the whole model."""
    if _loading.get() is None:
        original(*args, **options)


def _apply(original: Callable[..., Any], model: Any, function: Callable[..., Any], *args: Any, **options: Any) -> Any:
    def device_of() -> Any:
        return function(torch.empty(0, device=model.device)).device

    residency.move(model, device_of, lambda: original(model, function, *args, **options))
    return model


def _load(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
    call = by_name(original, args, options)
    model, files, config = call["model"], call["checkpoint_files"], call["load_config"]
    is_base = files and call["state_dict"] is None and not getattr(model, "_hf_peft_config_loaded", False)
    if not is_base or any(not p.is_meta for p in model.parameters()):  # as under DeepSpeed's stage 3
        return original(*args, **options)
    places = set((config.device_map or {"": "cpu"}).values())
    device = _device(next(iter(places))) if len(places) == 1 and "disk" not in places else HOST
    stack = Stack(model, device, _obstacle(config.hf_quantizer, places))
    try:
        if device.type == "meta" or not (blocks := residency.admit(model, stack)):
            return original(*args, **options)
        loading = Loading(model, stack, blocks, files, config)
        with loading.running():
            return original(**{**call, "state_dict": loading.tensors()})
    except Refused as error:
        refuse(str(error))


def _convert(original: Callable[..., Any], mapping: Any, name: str, **options: Any) -> Any:
    if (loading := _loading.get()) is None:
        return original(mapping, name, **options)
    return loading.convert(mapping, name, lambda: original(mapping, name, **options))


class Loading:
    """One call of from_pretrained."""

    def __init__(self, model: Any, stack: Stack, blocks: list[Block], paths: list[str], config: Any) -> None:
        self._blocks = {slot.name: block for block in blocks for slot in block.slots}  # of the absent weights
        self._files = [store.File(path) for path in paths]
        mappings = [(each.source_patterns, each.target_patterns) for each in config.weight_mapping or ()]
        quantization = config.hf_quantizer.quantization_config.to_dict() if config.hf_quantizer else None
        self._cache = Cache(model, self._files, stack.device, config.dtype, config.dtype_plan, quantization, mappings)

    @contextmanager
    def running(self) -> Iterator[None]:
        """Surround the loader. Its threads would convert all weights of a pickled file at once."""
        token = _loading.set(self)
        before = os.environ.get(IN_ONE_THREAD)
        os.environ[IN_ONE_THREAD] = "1"
        try:
            yield
        finally:
            _loading.reset(token)
            os.environ[IN_ONE_THREAD] = before or "0"

    def tensors(self) -> dict[str, torch.Tensor] | None:
        """Return the tensors of the files, or None if transformers must read them itself."""
        if not all(file.path.endswith(".safetensors") for file in self._files):
            return None
        try:
            found = [store.extents(file) for file in self._files]
        except KeyError:
            return None
        return {name: absent.of(Recipe(extent, HOST)) for each in found for name, extent in each.items()}

    def convert(self, mapping: Any, name: str, run: Callable[[], dict[str, Any]]) -> dict[str, Any]:
        """Return the weights of one conversion, by their names."""
        block = self._blocks.get(name)
        if block is not None and self._cache.has(name):
            return self._cache.get(name, block)
        inputs = mapping.materialize_tensors()
        only_renames = not hasattr(mapping, "operations") and mapping.quantization_operation is None
        stays_in_file = only_renames and all(isinstance(t, absent.Absent) for each in inputs.values() for t in each)
        if block is not None and stays_in_file:
            mapping.collected_tensors = inputs
            return {target: _parameter(t, block) for target, t in _single(run()).items()}
        mapping.collected_tensors = {key: list(map(absent.resident, each)) for key, each in inputs.items()}
        weights = run()
        if block is None or not weights.keys() <= self._blocks.keys():
            return weights
        for file in self._files:  # transformers reads a pickled file without this check
            file.check()
        self._cache.add(name, _single(weights))
        return self._cache.get(name, block)


def _single(weights: dict[str, Any]) -> dict[str, Any]:
    return {name: t[0] if isinstance(t, list) else t for name, t in weights.items()}


def _parameter(t: absent.Absent, block: Block) -> Any:
    pattern = nn.Parameter(torch.empty(0, device=HOST), requires_grad=t.is_floating_point())
    return parameters.like(pattern, absent.of(t._cell.recipe, block))
