"""Recognises an averaged copy of a model in a saved state, so that `starling model export` can write it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import torch
from torch import nn

from .policies import is_plain
from .pretrained import plain_name

Tensors = dict[str, torch.Tensor]

WRAPPERS = ("", "module.", "module.module.")  # the prefixes that averagers and DDP add to names
SAMPLE = 256  # elements of a matrix
MARGIN = 0.5  # in the cosine, by which a shadow parameter may resemble another parameter more than its own


def find(module: nn.Module, declared: Tensors, state: Any) -> dict[str, Tensors]:
    """Return the averages in a state_dict, each with its tensors under the declared names.

    A key is empty or begins with a dot if it continues the name under which the state was registered. The objects of
    the unregistered state have their own names.
    """
    if not isinstance(state, Mapping) or "param_groups" in state:
        return {}
    if state.keys() == {"step", "objects"} and isinstance(state["objects"], Mapping):
        sources = {name: each.get("tensors") for name, each in state["objects"].items() if isinstance(each, Mapping)}
    else:
        inner = {f".{k}": v for k, v in state.items() if k == "shadow_params" or isinstance(v, Mapping)}
        sources = {"": state, **inner}
    found: dict[str, Tensors] = {}
    for name, source in sources.items():
        source = dict(enumerate(source)) if isinstance(source, (list, tuple)) else source
        items = source.items() if isinstance(source, Mapping) else ()
        if tensors := {plain_name(str(key)): t for key, t in items if is_plain(t)}:
            matches = _matches(module, declared, tensors)
            found.update((f"{name}.{key}" if key and len(matches) > 1 else name, m) for key, m in matches.items())
    return {"": found.popitem()[1]} if len(found) == 1 and "" in sources else found


def _matches(module: nn.Module, declared: Tensors, tensors: Tensors) -> dict[str, Tensors]:
    """Return the copies among tensors by their prefixes. One that fits several parts of the model is left out."""
    names = {id(t): name for name, t in declared.items()}
    trained = {id(t) for t in declared.values() if t.requires_grad}
    candidates: dict[str, dict[Any, Tensors]] = defaultdict(dict)
    for part in module.modules():
        own = {id(p) for p in part.parameters()} & trained
        for prefix, pairs in _pairings(part, tensors, whole=own == trained) if own else ():
            if _are_copies(pairs, own):
                copy = {names[id(t)]: value for t, value in pairs if id(t) in names and t.shape == value.shape}
                candidates[prefix][frozenset((name, id(value)) for name, value in copy.items())] = copy
        if candidates and own == trained:  # the parts below would match the same tensors again
            break
    return {prefix.rstrip("."): copy for prefix, each in candidates.items() if len(each) == 1 for copy in each.values()}


def _pairings(part: nn.Module, tensors: Tensors, whole: bool) -> Iterator[tuple[str, list[tuple[Any, Any]]]]:
    """Yield the ways in which tensors may correspond to those of a part of the model, by order or by name."""
    parameters = list(part.parameters())
    if list(tensors) == [str(i) for i in range(len(tensors))]:
        shadows = list(tensors.values())
        for originals in (parameters, [p for p in parameters if p.requires_grad]):
            if [p.shape for p in originals] == [t.shape for t in shadows] and _in_order(originals, shadows):
                yield "", list(zip(originals, shadows))
        return
    named = {plain_name(name): t for name, t in (*part.named_parameters(), *part.named_buffers())}
    first = next(name for name, t in named.items() if t.requires_grad)
    for prefix in [key.removesuffix(first) for key in tensors if f".{key}".endswith(f".{first}")]:
        inside = {key.removeprefix(prefix): t for key, t in tensors.items() if key.startswith(prefix)}
        # A layer of another model must not count as the copy of a similar layer.
        if whole or prefix in WRAPPERS and _has_attributes(part, inside):
            yield prefix, [(t, inside[name]) for name, t in named.items() if name in inside]


def _has_attributes(part: nn.Module, tensors: Tensors) -> bool:
    return all(hasattr(part, name.partition(".")[0]) for name in tensors)


def _are_copies(pairs: list[tuple[Any, Any]], trained: set[int]) -> bool:
    """Report whether each of the trained parameters has a copy of its shape, in memory of its own."""
    fitting = (t for t, value in pairs if is_plain(t) and t.shape == value.shape and t.data_ptr() != value.data_ptr())
    return trained <= set(map(id, fitting))


def _in_order(originals: Sequence[Any], shadows: Sequence[Any]) -> bool:
    """Report whether no shadow clearly belongs to another matrix of the same shape. A list has no names to go by."""
    groups = defaultdict(list)
    for p, shadow in zip(originals, shadows):
        if p.dim() > 1 and is_plain(p):
            groups[p.shape].append((_direction(p), _direction(shadow)))
    for group in groups.values():
        parameters, copies = map(torch.stack, zip(*group))
        cosines = copies @ parameters.T
        if (cosines.amax(1) - cosines.diagonal()).max() > MARGIN:
            return False
    return True


def _direction(t: torch.Tensor) -> torch.Tensor:
    sample = t.detach().flatten()[:: t.numel() // SAMPLE | 1].float().cpu()
    return nn.functional.normalize(sample, dim=0)
