"""Chooses the policy of each tensor of a PyTorch module."""

from __future__ import annotations

import json
import os
import re
from collections import defaultdict
from collections.abc import Iterable, Mapping
from fnmatch import fnmatchcase
from typing import Any

import torch
from torch import nn

from .._checks import unfreezing
from .names import entry

# A tensor with one of these policies is not declared to the agent.
BASE = "base"  # compared by its hash
IGNORE = "ignore"  # not compared

_STATISTICS = {"running_mean": "average", "running_var": "variance", "num_batches_tracked": "maximum"}
_MASK = re.compile(r"masks?(?![a-z])", re.IGNORECASE)
_COUNTER = re.compile(
    r"(^|_)(n|t|num|[a-z]*steps?|(count|counter|iter|iteration|epoch|update|call|tick)s?|seen|ptr|idx|index"
    r"|initted|initiali[sz]ed)(_|$)",
    re.IGNORECASE,
)
_FLAG = re.compile(r"^(is|has)_|(^|_)(enabled|ready|done|flag|inited|calibrated)$", re.IGNORECASE)
_QUEUE = re.compile(
    r"queue|(^|_)(bank|memory|replay|history|negatives|fifo|(k|v|kv|key|value)_cache)(_|\d|$)", re.IGNORECASE
)
_POINTER = re.compile(r"(^|_)(ptr|pointer|cursor)$", re.IGNORECASE)
_OBSERVERS = {"ObserverBase", "FakeQuantizeBase"}
_LORA = re.compile(r"(^|[._])lora", re.IGNORECASE)
# Keras holds its statistics and the states of its random generators as parameters without gradients.
_KERAS_POLICIES = {"moving_mean": "average", "moving_variance": "variance", "seed_generator_state": IGNORE}
_KERAS = re.compile(rf"_torch_params\..*/({'|'.join(_KERAS_POLICIES)})$")


def is_quantised(t: Any) -> bool:
    """Report whether t is a weight in a packed format, such as those of bitsandbytes and torchao."""
    if hasattr(t, "device_mesh"):
        return False
    packed = hasattr(t, "__tensor_flatten__") or hasattr(t, "quant_state") or hasattr(t, "SCB")
    return bool(packed or t.is_quantized or t.is_floating_point() and t.element_size() == 1)


def is_plain(t: Any) -> bool:
    """Report whether t is a dense tensor of which this process holds all values."""
    if not isinstance(t, torch.Tensor) or isinstance(t, (nn.UninitializedParameter, nn.UninitializedBuffer)):
        return False
    return t.layout == torch.strided and not (t.is_meta or hasattr(t, "device_mesh") or is_quantised(t))


def is_statistic(key: str) -> bool:
    """Report whether a buffer has the name of one of BatchNorm's."""
    return key.endswith(tuple(_STATISTICS))


def is_keras_state(name: str) -> bool:
    """Report whether a parameter is one that Keras uses like a buffer."""
    return bool(_KERAS.search(name))


def is_queue(key: str, owner: nn.Module) -> bool:
    """Recognise a buffer of recent samples, or its position, by its name or by a pointer beside it."""
    t = entry(owner._buffers, key)
    if t is None or is_statistic(key):
        return False
    if _QUEUE.search(key) or _POINTER.search(key):
        return True
    named = any(_QUEUE.search(other) for other, _ in owner._buffers.items())
    return t.dim() > 1 and not named and any(_POINTER.search(other) for other, _ in owner._buffers.items())


def defies_averaging(key: str, owner: nn.Module) -> bool:
    """Recognise queues, flags, the observers of quantisation and the singular vectors of spectral_norm."""
    t, classes = entry(owner._buffers, key), {c.__name__ for c in type(owner).__mro__}
    if t is None:
        return False
    singular = key[-2:] in ("_u", "_v") and ("_SpectralNorm" in classes or key[:-2] + "_orig" in owner._parameters)
    return bool(singular or classes & _OBSERVERS or is_queue(key, owner) or t.numel() == 1 and _FLAG.search(key))


def averaging(names: Iterable[str]) -> str:
    """Return a short argument for starling.wrap that gives the named tensors the policy average."""
    groups = defaultdict(list)
    for name in names:
        *owners, key = name.split(".")
        groups[key, bool(owners)].append(owners)
    patterns = [
        ".".join([*paths[0], key]) if len(paths) == 1 else ".".join([*os.path.commonprefix(paths), f"*{key}"])
        for (key, _), paths in groups.items()
    ]
    return "policies=" + json.dumps(dict.fromkeys(patterns, "average"))


class Rules:
    """The policies for one module."""

    def __init__(self, module: nn.Module, given: Mapping[str, str] | None, adapter: set[int]) -> None:
        """adapter holds the ids of the tensors that peft saves."""
        self._given, self._adapter = given or {}, adapter
        self._unfreezes = unfreezing.is_expected()
        adapted = [m for m in module.modules() if "peft_config" in vars(m) or "_peft_config" in vars(m)]
        if not adapted and any(p.requires_grad and _LORA.search(name) for name, p in module.named_parameters()):
            adapted = [module]
        # A model that trains nothing may be a moving average of another, and must be saved.
        self._adapted = {m for root in adapted if _trains(root) for m in root.modules()}
        self._quantised = {m for m in self._adapted if _holds_packed_weight(m)}

    def given(self, name: str, t: torch.Tensor) -> str:
        """Return the policy of the first pattern that applies, or an empty string."""
        for pattern, policy in self._given.items():
            if policy in (BASE, IGNORE):
                applies = not (t.requires_grad or id(t) in self._adapter or is_statistic(name))
            else:
                applies = pattern != "*" or not (_is_frozen(t) or _is_unbounded(t))
            if applies and fnmatchcase(name, pattern):
                return policy
        return ""

    def inferred(self, name: str, owner: nn.Module, t: torch.Tensor) -> str:
        """Return the policy of a tensor for which the script gives none."""
        key = name.rpartition(".")[2]
        if t.requires_grad:
            return "keep" if _is_unbounded(t) else "average"
        if is_quantised(t):
            return BASE
        if keras := _KERAS.search(name):
            return _KERAS_POLICIES[keras[1]]
        if owner in self._adapted and id(t) not in self._adapter and not _LORA.search(name):
            if ".original_module." in name:  # peft trains a copy instead; the original of a new head is random
                return IGNORE
            if _is_frozen(t) or owner in self._quantised:
                return BASE
        if _is_frozen(t):
            return "average" if self._unfreezes and t.is_floating_point() and not _is_unbounded(t) else "frozen"
        if _is_unbounded(t):
            return "keep"
        for ending, policy in _STATISTICS.items():
            if key.endswith(ending) and (t.dtype == torch.int64 if policy == "maximum" else t.is_floating_point()):
                return policy
        counter = t.numel() == 1 and _COUNTER.search(key)
        return "keep" if not t.is_floating_point() or counter or _is_mask(key, owner, t) else "average"


def _trains(module: nn.Module) -> bool:
    return any(p.requires_grad for p in module.parameters())


def _holds_packed_weight(module: nn.Module) -> bool:
    """Report whether the buffers of a layer are a quantised weight and its scales, as with GPTQ."""
    tensors = (*module.parameters(recurse=False), *module.buffers(recurse=False))
    return any(is_quantised(t) or t.dtype in (torch.int8, torch.uint8, torch.int32) and t.dim() > 1 for t in tensors)


def _is_frozen(t: torch.Tensor) -> bool:
    return isinstance(t, nn.Parameter) and not t.requires_grad


def _has_values(t: torch.Tensor) -> bool:
    """Report whether this process holds all of t, and t is a float tensor."""
    return t.is_floating_point() and not t.is_meta and not hasattr(t, "device_mesh")


def _is_unbounded(t: torch.Tensor) -> bool:
    return _has_values(t) and not torch.isfinite(t).all()


def _is_mask(key: str, owner: nn.Module, t: torch.Tensor) -> bool:
    """Recognise a mask by its name or values. Running statistics also start as all zeros or all ones."""
    if _MASK.search(key):
        return True
    if not _has_values(t):
        return False
    zero, one = t == 0, t == 1
    if one.all():
        return t.dim() > 1 and any(p.shape == t.shape for p in owner.parameters())
    return bool(not zero.all() and ((zero | one).all() or (zero | (t < -9000)).all()))
