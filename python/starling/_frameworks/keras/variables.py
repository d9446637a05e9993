"""The weights of a Keras model as the tensors of a mesh."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import keras
import numpy as np

from ..._agent import facts as words
from ..._agent.spans import Span
from ..._checks.watch import SAMPLED_TENSORS, Watch
from ...link import Refused
from ...model import COPY, Model, Tensor, check_policies, type_of
from . import names, transfers

TRANSFER = 64 << 20  # bytes after which a transfer ends, which bounds its temporary memory
SAMPLE = 8  # indexes of each axis


class Variables(Model):
    """Reads and writes the variables. Under JAX they must be attached to the model, as they are for a callback."""

    supports_spans = True

    def __init__(self, model: Any, policies: Mapping[str, str] | None, facts: Mapping[str, Any] | None) -> None:
        self.weights = [w for w in names.weights(model) if math.prod(w.variable.shape)]
        chosen = [names.policy(w, policies) for w in self.weights]
        self.tensors = [
            Tensor(w.name, tuple(w.variable.shape), type_of(w.name, w.variable), "keep" if policy == COPY else policy)
            for w, policy in zip(self.weights, chosen)
        ]
        check_policies(policies, self.tensors)
        self.facts = words.encode(facts)
        self._copies = [w.name for w, policy in zip(self.weights, chosen) if policy in (COPY, "frozen")]
        on_jax = keras.backend.backend() == "jax"
        self._transfers: transfers.Jax | transfers.Torch = transfers.Jax() if on_jax else transfers.Torch()
        self._adapted: dict[int, bytes] = {}  # by index: the values with which the layer computes

    def __str__(self) -> str:
        return f"keras {keras.__version__} on {keras.backend.backend()}"

    def copies(self) -> list[str]:
        return self._copies

    def check_successor(self, other: Variables) -> None:
        """Refuse the same weights with other layers frozen."""
        if [t[:3] for t in self.tensors] == [t[:3] for t in other.tensors] and self.tensors != other.tensors:
            raise Refused(
                "model",
                "layers were frozen or unfrozen since the first fit, but a run always averages the same tensors: pass "
                'MeshCallback(policies={"*": "average"}) to each fit, and start anew with --fresh',
            )

    def settle(self, memory: Any, offsets: Sequence[int], live: bool) -> None:
        self._memory = memory
        self._spans = [Span(i, 0, math.prod(self.tensors[i].shape), at) for i, at in enumerate(offsets)]
        self._adapted = {i: self._bytes(i) for i, w in enumerate(self.weights) if names.is_adapted(w)}
        self.give()

    def give(self) -> None:
        self.read_spans(self._spans, self._memory)

    def take(self) -> None:
        self.write_spans(self._spans, self._memory)

    def read_span(self, span: Span, slot: Any) -> None:
        self.read_spans([span], slot)

    def write_span(self, span: Span, slot: Any) -> None:
        self.write_spans([span], slot)

    def read_spans(self, spans: Sequence[Span], slot: Any) -> None:
        """Copy spans from their variables to the slot."""
        for parts in self._batches(spans, slot):
            self._transfers.read(parts)

    def write_spans(self, spans: Sequence[Span], slot: Any) -> None:
        """Copy spans from the slot to their variables."""
        for parts in self._batches(spans, slot):
            self._transfers.write(parts)
            self._finalize(parts)

    def _batches(self, spans: Sequence[Span], slot: Any) -> Iterator[transfers.Parts]:
        parts, size = [], 0
        for span in spans:
            array = self._slot_view(span, slot)
            parts.append((self.weights[span.tensor].variable, span, array))
            size += array.nbytes
            if size >= TRANSFER:
                yield parts
                parts, size = [], 0
        if parts:
            yield parts

    def _finalize(self, parts: transfers.Parts) -> None:
        """Make Normalization layers use the values that the agent has written."""
        for _, span, array in parts:
            i = span.tensor
            if i in self._adapted and self._adapted[i] != array.tobytes():
                self._adapted[i] = self._bytes(i)
                finalize(self.weights[i].layer)

    def _bytes(self, i: int) -> bytes:
        return bytes(keras.ops.convert_to_numpy(self.read(i)).tobytes())

    def view(self, memory: Any, offset: int, tensor: Tensor) -> Any:
        return self._slot_view(Span(self.tensors.index(tensor), 0, math.prod(tensor.shape), offset), memory)

    def read(self, i: int) -> Any:
        value = self.weights[i].variable.value
        return value.detach() if hasattr(value, "detach") else value

    def write(self, i: int, value: Any) -> None:
        self.weights[i].variable.assign(value)


def finalize(layer: Any) -> None:
    """Renew what a layer derives from its weights. JAX has compiled that into its functions as constants."""
    layer.finalize_state()
    if keras.backend.backend() == "jax":
        import jax

        jax.clear_caches()


class VariableWatch(Watch):
    """Samples a few variables on their device. JAX replaces arrays whose values stay the same, as in evaluate."""

    def __init__(self, model: Variables) -> None:
        super().__init__(model)
        self._variables = [w.variable for w in model.weights]
        trained = [i for i, variable in enumerate(self._variables) if variable.trainable]
        self._sampled = trained[:: -(len(trained) // SAMPLED_TENSORS + 1)]

    def parts(self) -> list[Any]:
        return self._variables

    def changed(self) -> bool:
        return self._marks is not None and not all(map(_equal, self._marks, self._take()))

    def _take(self) -> Any:
        return _sample([self._model.read(i) for i in self._sampled])


def _sample(values: list[Any]) -> list[Any]:
    return [keras.ops.copy(value[tuple(slice(0, n, n // SAMPLE | 1) for n in value.shape)]) for value in values]


if keras.backend.backend() == "jax":
    import jax

    _sample = jax.jit(_sample)


def _equal(a: Any, b: Any) -> bool:
    return bool(np.array_equal(keras.ops.convert_to_numpy(a), keras.ops.convert_to_numpy(b)))
