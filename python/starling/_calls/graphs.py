"""Reads the operations that autograd has recorded in a call."""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import Any, NamedTuple

MEAN = 1  # the value of reduction in PyTorch's losses
MAX_DEPTH = 16
LINEAR = ("ToCopy", "Clone", "Alias", "View", "Squeeze", "Neg", "Add", "Sub", "Rsub")


class _Unknown(Exception):
    """The loss is no linear function of sums and means."""


class Labels(NamedTuple):
    """An argument whose entries count in a mean, except for those with one value."""

    place: int  # among the leaves of the arguments
    ignored: int

    def denominators(self, inputs: list[Any]) -> list[float]:
        """Replace the function of that name for a loss whose graph is compiled, and so shows no operations."""
        return [float((inputs[self.place] != self.ignored).sum())]


def nodes_of(outputs: Iterable[Any], inputs: Iterable[Any] = ()) -> set[Any]:
    """Return the operations that have led to the tensors among some outputs, since some inputs."""
    earlier = {None, *(tensor.grad_fn for tensor in inputs)}
    nodes: set[Any] = set()
    left: list[Any] = [getattr(leaf, "grad_fn", None) for leaf in outputs]
    while left:
        if (node := left.pop()) not in earlier and node not in nodes:
            nodes.add(node)
            left += [each for each, _ in node.next_functions]
    return nodes


def denominators(loss: Any) -> list[float] | None:
    """Return the divisor of each sum in a scalar, up to a constant factor, or None if that is unknown.

    The rows of a batch may have unequal numbers of labels, so a mean of the pieces' means would not be the batch's.
    """
    try:
        return _of_node(loss.grad_fn, MAX_DEPTH)
    except (_Unknown, AttributeError):
        return None


def labels_of(loss: Any, inputs: list[Any]) -> Labels | None:
    """Return the input whose very memory a plain mean over classes has read as its labels, if there is one."""
    node = loss.grad_fn
    if not type(node).__name__.startswith("NllLoss") or node._saved_reduction != MEAN or node._saved_weight is not None:
        return None
    target, ignored = node._saved_target, node._saved_ignore_index
    for place, leaf in enumerate(inputs):
        is_like = getattr(leaf, "dtype", None) is target.dtype and leaf.numel() == target.numel()
        if is_like and leaf.is_contiguous() and target.is_contiguous() and leaf.data_ptr() == target.data_ptr():
            return Labels(place, ignored - (1 << 64) if ignored >= 1 << 63 else ignored)  # PyTorch returns it unsigned
    return None


def _of_node(node: Any, depth: int) -> list[float]:
    if node is None or not depth:
        raise _Unknown
    name = type(node).__name__.partition("Backward")[0]
    inputs = [each for each, _ in node.next_functions]
    if name == "Sum":
        return [1.0]
    if name == "Mean":
        return [float(math.prod(node._saved_self_sym_sizes))]
    if hasattr(node, "_saved_reduction"):
        return [_terms_of_loss(node) if node._saved_reduction == MEAN else 1.0]
    used = [each for each in inputs if each is not None]
    if name in LINEAR:
        return [count for each in used for count in _of_node(each, depth - 1)]
    if name == "Div" and used == inputs[:1]:
        return [count * _number(node._saved_other) for count in _of_node(used[0], depth - 1)]
    if name == "Mul" and len(used) == 1:
        factor = _number(node._saved_other if inputs[0] is not None else node._saved_self)
        return [count / factor for count in _of_node(used[0], depth - 1)] if factor else []
    raise _Unknown


def _terms_of_loss(node: Any) -> float:
    """The loss of classes leaves out ignored labels, and has weights."""
    if hasattr(node, "_saved_total_weight"):
        return float(node._saved_total_weight)
    return float(node._saved_self.numel())


def _number(value: Any) -> float:
    if getattr(value, "numel", lambda: 1)() != 1:
        raise _Unknown
    return float(value)
