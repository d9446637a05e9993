"""A check, cheap enough for every step, of whether a script has changed its model."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from typing import Any

import numpy as np

from ..model import Model

SAMPLE = 64  # elements of a tensor
SAMPLED_TENSORS = 4
RESET_DISTANCE = 0.8  # by which a reset moves a matrix, relative to its norm; independent values give at least 1
RESET_GROWTH = 2  # of the norm, beyond which a step has diverged instead


def local(tensor: Any) -> Any:
    """Return this process's part of a PyTorch tensor, outside autograd."""
    return getattr(tensor, "_local_tensor", tensor).data


def sample(tensor: Any) -> Any:
    """Copy evenly spaced elements of a PyTorch tensor, without waiting for its device."""
    return sampled(tensor).clone()


def sampled(tensor: Any) -> Any:
    """Return a view of those elements."""
    tensor = local(tensor)
    while not tensor.is_contiguous() and tensor.dim() > 1:
        tensor = tensor[0]
    return tensor.reshape(-1)[:: tensor.numel() // SAMPLE | 1]


def _is_matrix(parameter: Any, its_sample: Any) -> bool:
    return bool(parameter.dim() > 1 and len(its_sample) > SAMPLE // 4)


def _is_reset(before: Any, now: Any) -> Any:
    move, size = now - before, before @ before
    return (move @ move > RESET_DISTANCE**2 * size) & (now @ now < RESET_GROWTH**2 * size)


def _equal(a: Any, b: Any) -> bool:
    return not (a.is_meta or b.is_meta) and bool(local(a).cpu().equal(local(b).cpu()))


def watch_of(model: Model) -> Watch:
    """Return the watch for a kind of model."""
    module = getattr(model, "_module", None)
    return Watch(model) if module is None else ModuleWatch(model, module)


class Watch:
    """Samples NumPy arrays, and compares immutable arrays by identity."""

    def __init__(self, model: Model) -> None:
        self._model = model
        self._marks: Any = None

    def tensors(self) -> list[Any]:
        """Return the objects that the script trains."""
        return [self._model.read(i) for i in range(len(self._model.tensors))]

    def parts(self) -> list[Any]:
        """Return the objects that identify the model, trained or not."""
        return self.tensors()

    def mark(self) -> None:
        """Remember the current values."""
        self._marks = self._take()

    def changed(self) -> bool:
        """Report whether the values differ from those of the last mark."""
        return self._marks is not None and bool(self._take() != self._marks)

    def before_step(self) -> None:
        """Note that an optimizer is about to step."""

    def skipped(self, optimizer: Any) -> bool:
        """Report whether an optimizer's step has left the parameters as they were."""
        return not self.changed()

    def was_reset(self) -> bool:
        """Report whether a weight matrix has lost its resemblance to that of the last mark."""
        return False

    def reset_on_device(self) -> Any:
        """Return the same as a tensor for one matrix on a device, which was_reset does not wait for. It may be None."""
        return None

    def _take(self) -> Any:
        return [
            t.flat[:: t.size // SAMPLE | 1].tobytes() if isinstance(t, np.ndarray) else id(t) for t in self.tensors()
        ]


class ModuleWatch(Watch):
    """Reads PyTorch's version counters. Writes through .data bypass those, so it also samples a few parameters."""

    def __init__(self, model: Model, module: Any) -> None:
        super().__init__(model)
        self.module = module
        self._parameters = list(module.parameters())
        self._trained = [p for p in self._parameters if p.requires_grad]
        self._sampled = self._trained[:: len(self._trained) // SAMPLED_TENSORS + 1]
        self._routine: set[int] = set()
        self._fresh: dict[int, Any] = {}  # the sample in which moved has just found a change, for was_reset
        mixed = {t.name.rpartition(".")[2] for t in model.tensors if t.policy in ("average", "variance")}
        self._buffers = [(m._buffers, key) for m in module.modules() for key, _ in m._buffers.items() if key in mixed]

    def tensors(self) -> list[Any]:
        return self._trained

    def parts(self) -> list[Any]:
        return self._parameters

    def mark(self) -> None:
        super().mark()
        self._fresh = {}

    def _take(self) -> Any:
        return [p._version for p in self._trained], [sample(p) for p in self._sampled], self._buffer_versions()

    def _buffer_versions(self) -> list[tuple[Any, int]]:
        buffers = (owner[key] for owner, key in self._buffers if key in owner)
        return [(b, b._version) for b in buffers if b is not None and not b.is_inference()]

    def _buffers_changed(self) -> bool:
        """Compare a buffer by its values if it was replaced, as it is when the script moves the model."""
        marked, current = self._marks[2], self._buffer_versions()
        return len(marked) != len(current) or any(
            old._version != version or not (new is old or new.dtype == old.dtype and _equal(old, new))
            for (old, version), (new, _) in zip(marked, current)
        )

    def _written(self) -> set[int]:
        return {id(p) for p, version in zip(self._trained, self._marks[0]) if p._version != version}

    def before_step(self) -> None:
        """Note the parameters that the loop writes between steps, as by clipping. Only their samples count."""
        if self._marks is not None:
            self._routine = self._written()

    def skipped(self, optimizer: Any) -> bool:
        gradients = [p.grad for group in optimizer.param_groups for p in group["params"] if p.grad is not None]
        if not gradients:
            return not self.updated()
        if gradients[0].device.type != "cpu" or self.moved():  # a comparison would wait for the device
            return False
        return not any(g.is_sparse or local(g).any() for g in gradients)

    def moved(self) -> bool:
        """Report whether a sampled value has changed."""
        for before, p in self._marked():
            now = sample(p)
            if not before.to(now).equal(now):
                self._fresh = {id(p): now}
                return True
        return False

    def was_reset(self) -> bool:
        fresh, self._fresh = self._fresh, {}
        for before, p in self._marked():
            if _is_matrix(p, before) and p.device.type == "cpu":
                now = fresh[id(p)] if id(p) in fresh else sample(p)
                if _is_reset(before.float().cpu().numpy(), now.float().numpy()):
                    return True
        return False

    def reset_on_device(self) -> Any:
        for before, p in self._marked():
            if _is_matrix(p, before) and p.device.type != "cpu":
                return _is_reset(before.to(p.device).float(), sampled(p).float())
        return None

    def _marked(self) -> Iterator[tuple[Any, Any]]:
        """Yield the samples of the last mark, each with its parameter."""
        return zip(self._marks[1] if self._marks else (), self._sampled)

    def changed(self) -> bool:
        if self._marks is None:
            return False
        replaced = set(map(id, self._trained)) - set(map(id, self.module.parameters()))
        return bool(replaced) or self._buffers_changed() or self.updated()

    def updated(self) -> bool:
        """Report whether a parameter was changed in place."""
        return self._marks is not None and (not self._written() <= self._routine or self.moved())


def is_private(watch: Watch) -> bool:
    """Report whether Opacus trains the model. Its wrapper gives each trained parameter a gradient for every sample."""
    if not isinstance(watch, ModuleWatch) or "opacus" not in sys.modules:
        return False
    return any(hasattr(p, "grad_sample") for p in watch.module.parameters())
