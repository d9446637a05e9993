"""JAX pytrees in a mesh."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cached_property
from typing import Any

import jax
import numpy as np

from ._agent.spans import Span
from .model import Model, Tensor, check_policies, copies_of, policy_of, type_of

# Compiled, so that flattening a leaf does not copy it.
_slice = jax.jit(lambda leaf, start, size: jax.lax.dynamic_slice(leaf.ravel(), (start,), (size,)), static_argnums=2)
_update = jax.jit(
    lambda leaf, start, x: jax.lax.dynamic_update_slice(leaf.ravel(), x.astype(leaf.dtype), (start,)).reshape(
        leaf.shape
    )
)


def read_range(leaf: Any, span: Span) -> Any:
    """Return the elements of a span, on the device of the array."""
    return _slice(leaf, span.start, span.stop - span.start)


def write_range(leaf: Any, span: Span, values: Any) -> Any:
    """Return a copy of an array with other elements in a span."""
    return _update(leaf, span.start, values)


class Tree(Model):
    """A pytree of arrays. Arrays of JAX are never written, so a mix makes others: read value after every step.

    tree = Tree(params)
    with starling.session(tree) as mesh:
        for batch in data:
            tree.value, loss = update(tree.value, batch)
            mesh.step(loss)

    To follow the run's clock, loop over starling.steps, and compute the learning rate from its numbers.
    What a loop needs to continue, such as the state of an optimizer, may be another: mesh.state.add(optimizer=Tree(state)).
    """

    supports_spans = True

    def __init__(self, value: Any, policies: Mapping[str, str] | None = None) -> None:
        """Take a pytree, whose policies are for the paths of its leaves."""
        self.value, self._policies = value, policies

    @cached_property
    def tensors(self) -> list[Tensor]:  # type: ignore[override]  # only the model has to have some
        """The leaves, named by their paths: layers.0.kernel."""
        tensors = []
        for path, leaf in jax.tree_util.tree_flatten_with_path(self.value)[0]:
            name = re.sub(r"\W+", ".", jax.tree_util.keystr(path)).strip(".")
            dtype = type_of(name, leaf)
            tensors.append(Tensor(name, leaf.shape, dtype, policy_of(name, dtype, self._policies)))
        check_policies(self._policies, tensors)
        return tensors

    def __str__(self) -> str:
        return f"jax {jax.__version__}"

    def copies(self) -> list[str]:
        return copies_of(self.tensors, self._policies)

    @property
    def value(self) -> Any:
        """The pytree, with what the last mix made of it."""
        return jax.tree_util.tree_unflatten(self._form, self._leaves)

    @value.setter
    def value(self, value: Any) -> None:
        self._leaves, self._form = jax.tree_util.tree_flatten(value)

    def state_dict(self) -> dict[str, Any]:
        """Return the leaves."""
        return {"leaves": [np.asarray(leaf) for leaf in self._leaves]}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Replace the leaves by those of a tree of the same form."""
        if [np.shape(leaf) for leaf in state["leaves"]] != [np.shape(leaf) for leaf in self._leaves]:
            raise ValueError("it has leaves of other shapes")
        self._leaves = [jax.numpy.asarray(leaf) for leaf in state["leaves"]]

    def view(self, memory: Any, offset: int, tensor: Tensor) -> Any:
        leaf = self._leaves[self.tensors.index(tensor)]
        return np.frombuffer(memory, leaf.dtype, leaf.size, offset).reshape(leaf.shape)

    def read(self, i: int) -> Any:
        return self._leaves[i]

    def write(self, i: int, value: Any) -> None:
        self._leaves[i] = jax.numpy.array(value)

    def read_span(self, span: Span, slot: Any) -> None:
        self._slot_view(span, slot)[...] = read_range(self._tensor_of(span), span)

    def write_span(self, span: Span, slot: Any) -> None:
        values = self._slot_view(span, slot).copy()  # JAX may read its argument after the slot has been reused
        self._leaves[span.tensor] = write_range(self._tensor_of(span), span, values).block_until_ready()

    def take(self) -> None:
        for i, place in enumerate(self._places):
            self.write(i, place)
