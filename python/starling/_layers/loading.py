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
from functools import partial
from typing import Any

import torch

from .._hooks import pretrained
from .._hooks.patches import around
from .._refusal import refuse
from ..link import Refused
from . import absent, budget, parameters, residency, shortage, store
from .cache import Cache
from .copies import HOST, Recipe, indexed
from .stack import Block, Stack

IN_ONE_THREAD = "HF_DEACTIVATE_ASYNC_LOAD"

_loading: ContextVar[Loading | None] = ContextVar("loading", default=None)


def attach(module: Any) -> None:
    """Patch transformers.modeling_utils."""
    if not (converters := pretrained.converters()):
        return
    around(module, "_get_device_map", _choose_devices)
    around(module, "caching_allocator_warmup", _warm_up)
    around(module.PreTrainedModel, "_load_pretrained_model", _load)
    around(module.PreTrainedModel, "_apply", _apply)
    for converter in converters:
        around(converter, "convert", _convert)


def _obstacle(quantizer: Any) -> str:
    """Return why no layer of a model can be absent, or an empty string."""
    method = getattr(getattr(quantizer, "quantization_config", None), "quant_method", "bitsandbytes")
    if "unsloth" in sys.modules:
        return "Unsloth replaces the code of its layers"
    if method != "bitsandbytes":
        return f"it is quantised with {getattr(method, 'value', method)}, and not with bitsandbytes"
    return ""


def _spread(places: set[Any]) -> str:
    """Return why a model is not on one device, or an empty string. Its script then manages the memory."""
    if int(os.environ.get("WORLD_SIZE") or 1) > 1 or os.environ.get("ACCELERATE_USE_DEEPSPEED") == "true":
        return "it trains in a process group"
    return "its device_map has several places" if len(places) > 1 or "disk" in places else ""


def _only_device() -> torch.device | None:
    """Return the only accelerator, the CPU if there is none, or None."""
    if not hasattr(torch, "accelerator"):  # before PyTorch 2.6
        return None
    count = torch.accelerator.device_count() if torch.accelerator.is_available() else 0
    return None if count > 1 else indexed(torch.accelerator.current_accelerator() if count else HOST)


def _choose_devices(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
    """Keep device_map="auto" from offloading a model whose layers the only device can read."""
    placing = pretrained.placing_of(original, args, options)
    if placing and not _spread(set()) and not _obstacle(placing.quantizer) and (device := _only_device()):
        stack = Stack(placing.model, device)
        if stack.blocks and residency.absent_with(stack, device):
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
    load = pretrained.load_of(original, args, options)
    spread = _spread(load.places) if load else ""
    if load is None or load.places == {"meta"} or spread and not budget.given():
        return original(*args, **options)
    device = HOST if spread else indexed(*load.places)
    stack = Stack(load.model, device, spread or _obstacle(load.quantizer))
    shortage.watch_exit()
    try:
        if not (blocks := residency.admit(load.model, stack)):
            return original(*args, **options)
        loading = Loading(load, device, blocks)
        with loading.running():
            return load.run(loading.tensors())
    except Refused as error:
        refuse(str(error))


def _convert(original: Callable[..., Any], conversion: Any, *args: Any, **options: Any) -> Any:
    run = partial(original, conversion, *args, **options)
    loading = _loading.get()
    return loading.convert(conversion, args[0], run) if loading else run()


class Loading:
    """One call of from_pretrained."""

    def __init__(self, load: pretrained.Load, device: torch.device, blocks: list[Block]) -> None:
        self._blocks = {slot.name: block for block in blocks for slot in block.slots}  # of the absent weights
        self._files = [store.File(path) for path in load.files]
        self._cache = Cache(load.model, self._files, device, load.settings)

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
        tensors: dict[str, torch.Tensor] = {}
        for file in self._files:
            if not file.path.endswith(".safetensors") or (extents := store.extents(file)) is None:
                return None
            tensors.update({name: absent.of(Recipe(extent, HOST)) for name, extent in extents.items()})
        return tensors

    def convert(self, conversion: Any, name: str, run: Callable[[], dict[str, Any]]) -> dict[str, Any]:
        """Return the weights of one conversion, by their names."""
        block = self._blocks.get(name)
        if block is not None and (cached := self._cache.get(name, block)):
            return cached
        inputs = pretrained.inputs_of(conversion)
        is_in_file = all(isinstance(t, absent.Absent) for each in inputs.values() for t in each)
        if block is not None and is_in_file and pretrained.only_renames(conversion):
            return {target: parameters.plain(absent.in_layer(t, block)) for target, t in _single(run()).items()}
        for tensors in inputs.values():
            tensors[:] = map(absent.resident, tensors)
        weights = run()
        if block is None or not weights.keys() <= self._blocks.keys():
            return weights
        for file in self._files:  # transformers reads a pickled file without this check
            file.check()
        self._cache.add(name, _single(weights))
        return self._cache.get(name, block) or weights


def _single(weights: dict[str, Any]) -> dict[str, Any]:
    return {name: t[0] if isinstance(t, list) else t for name, t in weights.items()}
