"""Names the weights of a Keras model equally in all processes and back ends, and chooses their policies."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from fnmatch import fnmatchcase
from typing import Any, NamedTuple

import keras

from ..._checks import unfreezing
from ...model import COPY

_COUNTER = re.compile(r"_\d+(?=_|$)")
_NOT_AVERAGED = re.compile(r"masks?(?![a-z])|^vector_u$")  # the second is of SpectralNormalization


class Weight(NamedTuple):
    """A variable of a model, and the layer that has created it."""

    name: str
    variable: Any
    layer: Any


def weights(model: Any) -> list[Weight]:
    """List the weights of a model. The states of seed generators and metrics are not among them."""
    if not model.built:
        raise ValueError(f"the model {model.name} has no weights yet: call it on a batch, or call its build, first")
    return list(_walk(model, "", [], set()))


def _walk(layer: Any, prefix: str, outer: list[Any], seen: set[int]) -> Iterator[Weight]:
    outer, taken = [*outer, layer], set[str]()
    children = layer._layers  # only models have a public list
    inner = {id(variable) for child in children for variable in child.weights}
    for variable in layer.weights:
        if id(variable) not in inner and id(variable) not in seen:
            seen.add(id(variable))
            yield Weight(prefix + _name(variable, outer, taken), variable, layer)
    for child in children:
        if id(child) not in seen and child.weights:
            seen.add(id(child))
            yield from _walk(child, f"{prefix}{_name(child, outer, taken)}.", outer, seen)


def _name(part: Any, outer: list[Any], taken: set[str]) -> str:
    """Return the name of a layer or variable among its siblings.

    Keras names a layer after its class, and counts through the whole process. A layer may pass that name on to its
    parts. Such names are counted again within their parent.
    """
    letters = part.name.replace("_", "").lower()
    automatic = any(type(each).__name__.replace("_", "").lower() in letters for each in (part, *outer))
    stem = name = _COUNTER.sub("", part.name) if automatic else str(part.name)
    count = 0
    while name in taken:
        count += 1
        name = f"{stem}_{count}"
    taken.add(name)
    return name


def is_adapted(weight: Weight) -> bool:
    """Report whether a weight comes from Normalization.adapt. The layer computes with a copy of it."""
    return isinstance(weight.layer, keras.layers.Normalization)


def policy(weight: Weight, given: Mapping[str, str] | None) -> str:
    """Return the policy of a weight. A wildcard with the policy average treats it as if it were not frozen."""
    for pattern, chosen in (given or {}).items():
        if fnmatchcase(weight.name, pattern):
            return _unfrozen_policy(weight) if chosen == "average" and pattern != weight.name else chosen
    is_base = getattr(weight.layer, "lora_enabled", False) and not weight.variable.name.startswith("lora_")
    may_train = unfreezing.is_expected() and not is_base
    return "frozen" if not may_train and _is_frozen(weight) else _unfrozen_policy(weight)


def _is_frozen(weight: Weight) -> bool:
    if weight.variable.trainable or is_adapted(weight):
        return False
    # LoRA freezes a kernel within a trainable layer.
    was_trainable = any(weight.variable is each for each in weight.layer._trainable_variables)
    return was_trainable or not weight.layer.trainable or bool(getattr(weight.layer, "quantization_mode", None))


def _unfrozen_policy(weight: Weight) -> str:
    variable = weight.variable
    if "float" not in variable.dtype or is_adapted(weight) or getattr(variable, "overwrite_with_gradient", False):
        return COPY
    if any(variable is each for each in weight.layer._trainable_variables) or variable.trainable:
        return "average"
    if variable.name == "moving_variance":
        return "variance"
    constant = len(variable.shape) == 0 or _NOT_AVERAGED.search(variable.name)
    return COPY if constant or not keras.ops.all(keras.ops.isfinite(variable.value)) else "average"
