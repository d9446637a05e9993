"""Reads the private calls with which from_pretrained of transformers 5 loads a model, for the package _layers."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from .hook import Hook
from .patches import by_name

LOADER = Hook("follow from_pretrained", "the model is loaded whole, so use a tested version of transformers")


class Load(NamedTuple):
    """A call of PreTrainedModel._load_pretrained_model."""

    model: Any  # on the meta device
    files: list[str]
    places: set[Any]  # of its device_map
    quantizer: Any
    settings: list[Any]  # all else that determines the values of the weights
    run: Callable[[Any], Any]  # makes the call with other tensors, or with None


class Placing(NamedTuple):
    """A call of _get_device_map that may choose the devices freely."""

    model: Any
    quantizer: Any


def converters() -> list[type]:
    """Return the classes whose method convert makes each weight. Versions before 5.1 have other ones, or none."""
    if (core := sys.modules.get("transformers.core_model_loading")) is None:
        return []
    with LOADER.guard():
        classes = [core.WeightRenaming, core.WeightConverter]
        if not all(hasattr(each, "materialize_tensors") for each in classes):
            raise AttributeError("no method materialize_tensors")
        return classes if "loading_info" in inspect.signature(core.WeightRenaming.convert).parameters else []
    return []


def load_of(original: Callable[..., Any], args: Sequence[Any], options: Mapping[str, Any]) -> Load | None:
    """Return None unless the call fills a new model from files."""
    with LOADER.guard():
        call = by_name(original, args, options)
        model, files, config = call["model"], call["checkpoint_files"], call["load_config"]
        is_new = all(p.is_meta for p in model.parameters())  # unlike one that gets an adapter
        if not files or call["state_dict"] is not None or not is_new:
            return None
        quantizer = config.hf_quantizer
        mappings = [(each.source_patterns, each.target_patterns) for each in config.weight_mapping or ()]
        quantization = quantizer.quantization_config.to_dict() if quantizer else None
        settings = [config.dtype, getattr(config, "dtype_plan", None), quantization, mappings]
        places = set((config.device_map or {"": "cpu"}).values())
        return Load(model, files, places, quantizer, settings, lambda t: original(**{**call, "state_dict": t}))
    return None


def placing_of(original: Callable[..., Any], args: Sequence[Any], options: Mapping[str, Any]) -> Placing | None:
    """Return None if the script has named devices, or their memory."""
    with LOADER.guard():
        call = by_name(original, args, options)
        if isinstance(call["device_map"], str) and not call["max_memory"]:
            return Placing(call["model"], call["hf_quantizer"])
    return None


def inputs_of(conversion: Any) -> dict[str, list[Any]]:
    """Return the tensors that a conversion will get. The caller may replace them."""
    conversion.collected_tensors = conversion.materialize_tensors()
    return conversion.collected_tensors  # type: ignore[no-any-return]


def only_renames(conversion: Any) -> bool:
    """Report whether a conversion returns its tensor as it is."""
    return not hasattr(conversion, "operations") and conversion.quantization_operation is None
