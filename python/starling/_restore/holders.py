"""The kinds of a script's objects whose state can be restored although the script has not registered them."""

from __future__ import annotations

import logging
import re
from collections.abc import Iterator
from typing import Any, ClassVar

import torch

from .._checks.watch import sample
from .._hooks.variables import attributes

log = logging.getLogger("starling")

# Matches the name of a class or a variable that holds an average.
AVERAGER = re.compile(r"[Aa]verag|(EMA|Ema|(?<![a-z])(avg|ema|shadow|swa))(?![a-z])")
TARGET = re.compile(r"target", re.IGNORECASE)
# The attributes in which an averager counts its updates.
COUNTER = re.compile(r"_?((n|num)_(updates|averaged|models)|updates|(update_)?count(er)?|(optimization_)?step|n|t)")
MIN_COSINE = 0.5  # between an average and the parameters; gradients and moments have about 0


class Holder:
    """One object. This base class saves its state_dict."""

    def __init__(self, value: Any) -> None:
        self.value = value
        self.restored = False

    def describe(self, name: str) -> str:
        """Name the object in a message."""
        return f"the {type(self.value).__name__} {name}"

    def has_state(self) -> bool:
        """Report whether a restart would lose anything."""
        return True

    def state(self) -> dict[str, Any]:
        """Return what to save."""
        return dict(self.value.state_dict())

    def load(self, state: dict[str, Any]) -> None:
        """Restore what state has returned, or raise an error and change nothing."""
        self.value.load_state_dict(state)


class Scaler(Holder):
    """A GradScaler. Its settings stay those of the script."""

    def load(self, state: dict[str, Any]) -> None:
        super().load({**self.state(), **{key: state[key] for key in ("scale", "_growth_tracker")}})


class Plateau(Holder):
    """A ReduceLROnPlateau. Its settings stay those of the script, and the optimizer has saved its rates."""

    COUNTERS: ClassVar = {"best": float, "num_bad_epochs": int, "cooldown_counter": int, "last_epoch": int}

    def state(self) -> dict[str, Any]:
        return {"mode": self.value.mode, **{key: kind(getattr(self.value, key)) for key, kind in self.COUNTERS.items()}}

    def load(self, state: dict[str, Any]) -> None:
        if state["mode"] != self.value.mode:
            raise ValueError(f"its mode was {state['mode']}")
        if self.restored or state["last_epoch"] >= self.value.last_epoch:  # or else the script has a later one
            vars(self.value).update(state)


class Accountant(Holder):
    """A privacy accountant of Opacus. Its history is a list of (noise multiplier, sample rate, steps)."""

    def state(self) -> dict[str, Any]:
        return {"history": [(float(noise), float(rate), int(steps)) for noise, rate, steps in self.value.history]}

    def count_earlier(self, state: dict[str, Any] | None, unsaved: int, own: int) -> None:
        """Put the steps from before a restart in front of the own steps of this process. It never lowers the count.

        The weights also hold the unsaved steps, which followed the saving of state.
        """
        now = self.value.history
        history = [tuple(entry) for entry in state["history"]] if state else []
        if state is None and _steps(now) > own or not (history or now):  # the script has restored it, or it is unused
            return
        noise, rate, _ = (history or now)[-1]
        history.append((noise, rate, unsaved))
        if now:
            history.append((*now[-1][:2], min(own, _steps(now))))
        if _steps(history) <= _steps(now):
            return
        self.value.history = _merged(history)
        if unsaved:
            log.warning(
                "the privacy accountant was not saved during the last %d steps before the restart; it now counts them "
                "with noise multiplier %g, so epsilon is too high if other peers took some of them",
                unsaved,
                noise,
            )

    def load(self, state: dict[str, Any]) -> None:
        self.count_earlier(state, 0, 0)


def _steps(history: list[Any]) -> int:
    return sum(steps for *_, steps in history)


def _merged(history: list[Any]) -> list[Any]:
    """Join entries with equal settings. The Gaussian accountant reads only the last one."""
    merged: list[Any] = []
    for noise, rate, steps in history:
        if merged and merged[-1][:2] == (noise, rate):
            steps += merged.pop()[2]
        if steps:
            merged.append((noise, rate, steps))
    return merged


class Copy(Holder):
    """A module with the shapes of the model or of a part of it, such as a moving average or a target network.

    It has state if its name says that it is an average, or once the script has changed it in place. A frozen teacher
    therefore takes no space in checkpoints.
    """

    def __init__(self, value: Any, name: str, originals: Originals, owner: Any) -> None:
        """owner is the object that updates the copy, or None. Its count of updates may set the decay."""
        super().__init__(value)
        self._originals = originals
        self._fields = attributes(owner)
        self._first = self._samples()
        self._changed = bool(AVERAGER.search(f"{type(value).__name__} {name}"))

    def tensors(self) -> dict[str, Any]:
        """Return its tensors by name, except for those that mirror a frozen parameter."""
        own = self._originals.foreign(self.value.named_parameters())
        trained = self._originals.trained(list(own.values()))
        own = {name: t for (name, t), keep in zip(own.items(), trained) if keep}
        return {**own, **self._originals.foreign(self.value.named_buffers())}

    def is_updated(self) -> bool:
        """Report whether the script updates the copy."""
        self._changed = self._changed or self.restored or self._samples() != self._first
        return self._changed

    def has_state(self) -> bool:
        return self.is_updated()

    def state(self) -> dict[str, Any]:
        return {"tensors": {name: t.detach() for name, t in self.tensors().items()}, "counters": self._counters()}

    def _counters(self) -> dict[str, int]:
        return {key: n for key, n in self._fields.items() if type(n) is int and COUNTER.fullmatch(key)}

    def load(self, state: dict[str, Any]) -> None:
        now, saved = self.tensors(), state["tensors"]
        for name in now.keys() & saved.keys():
            if now[name].shape != saved[name].shape:
                raise ValueError(f"{name} had the shape {list(saved[name].shape)}")
        if not now.keys() & saved.keys():
            raise ValueError("its tensors had other names")
        for name in now.keys() & saved.keys():
            now[name].data.copy_(saved[name])  # autograd must not notice, since a backward pass may be pending
        self._fields.update({key: n for key, n in state.get("counters", {}).items() if key in self._counters() and n})

    def _samples(self) -> bytes:
        tensors = [t for t in self.tensors().values() if t.is_floating_point() and t.dim()]
        return b"".join(_values(t).numpy().tobytes() for t in tensors[:: len(tensors) // 8 + 1])


class Shadow(Copy):
    """A list or dict of tensors that follow the parameters, alone or as the attribute shadow_params of an averager."""

    def tensors(self) -> dict[str, Any]:
        parts = getattr(self.value, "shadow_params", self.value)
        return {str(key): t for key, t in (parts.items() if isinstance(parts, dict) else enumerate(parts))}

    def has_state(self) -> bool:
        if self.restored or hasattr(self.value, "shadow_params"):
            return True
        return self.is_updated() and self._originals.resembles(list(self.tensors().values()))


class Originals:
    """The tensors of the model, by which copies are recognised."""

    def __init__(self, model: Any) -> None:
        self.modules = {id(module) for module in model.modules()}
        self._own = {id(t) for t in (*model.parameters(), *model.buffers())}
        self._layers: dict[Any, list[Any]] = {}  # modules, by the shapes of their parameters
        for module in model.modules():
            if parameters := list(module.parameters()):
                self._layers.setdefault(_shapes(parameters), []).append(module)
        parameters = list(model.parameters())
        trained = [p for p in parameters if p.requires_grad]
        self._lists = {_shapes(each): each for each in (parameters, trained, _persistent(model)) if each}

    def candidates(self, copy: Copy) -> Iterator[list[tuple[Any, Any]]]:
        """For each part of the model that a copy may be of, yield its tensors, each paired with the original."""
        if isinstance(copy, Shadow):
            tensors = list(copy.tensors().values())
            yield list(zip(tensors, self._lists.get(_shapes(tensors), ())))
            return
        own = self.foreign(copy.value.named_parameters())
        buffers = self.foreign(copy.value.named_buffers())
        for part in self._layers.get(_shapes(list(own.values())), ()):
            prefix = next(iter(own)).removesuffix(next(part.named_parameters())[0])
            pairs = [(buffers.get(prefix + name), t) for name, t in part.named_buffers()]
            yield [*zip(own.values(), part.parameters()), *(pair for pair in pairs if _are_alike(*pair))]

    def foreign(self, named: Any) -> dict[str, Any]:
        """Return the named tensors that are not the model's."""
        return {name: t for name, t in named if id(t) not in self._own}

    def is_copy(self, tensors: list[Any]) -> bool:
        """Report whether these parameters could be copies of those of a module in the model."""
        return all(map(_is_plain, tensors)) and _shapes(tensors) in self._layers

    def trained(self, copies: list[Any]) -> list[bool]:
        """Report for each of such parameters whether its original is trained."""
        parts = [part.parameters() for part in self._layers.get(_shapes(copies), ())]
        return [any(p.requires_grad for p in same) for same in zip(*parts)]

    def is_shadow(self, parts: Any) -> bool:
        """Report whether a list or dict has a copy of each parameter, of each trained one, or of the state_dict."""
        if not issubclass(type(parts), (list, dict)) or all(len(parts) != len(each) for each in self._lists):
            return False
        tensors = list(parts.values() if isinstance(parts, dict) else parts)
        if not all(map(_is_plain, tensors)) or _shapes(tensors) not in self._lists:
            return False
        pairs = zip(tensors, self._lists[_shapes(tensors)])
        return not any(t is p or _is_plain(p) and p.requires_grad and t.data_ptr() == p.data_ptr() for t, p in pairs)

    def resembles(self, tensors: list[Any]) -> bool:
        """Report whether the values of a shadow are similar to the parameters."""
        pairs = zip(tensors, self._lists.get(_shapes(tensors), ()))
        samples = [(_values(t), _values(p)) for t, p in pairs if p.requires_grad and _is_plain(p)]
        if not samples:
            return False
        a, b = map(torch.cat, zip(*samples))
        return bool(a @ b > MIN_COSINE * ((a @ a) * (b @ b)).sqrt())


class Stale:
    """Finds the copies that a script has made of its own initial weights, which joining has replaced.

    An average or a target network must start from the run's model instead. A frozen reference model stays as it is.
    """

    def __init__(self, model: Any) -> None:
        """Remember the initial weights."""
        self._parameters = [p for p in model.parameters() if p.requires_grad and _is_plain(p)]
        self._initial = {id(p): _values(p) for p in self._parameters}
        self._copies: list[tuple[Copy, list[tuple[Any, Any]]]] = []

    def was_replaced(self) -> bool:
        """Report whether the model has other weights than its initial ones."""
        return not all(_values(p).equal(self._initial[id(p)]) for p in self._parameters)

    def add(self, name: str, copy: Copy, originals: Originals) -> None:
        """Take note of a copy if it is stale. If its name says that it follows the model, renew it at once."""
        for pairs in originals.candidates(copy):
            if (trained := self._trained(pairs)) and all(own.equal(initial) for own, initial, _ in trained):
                if copy.is_updated() or TARGET.search(name):
                    _renew(pairs)
                else:
                    self._copies.append((copy, pairs))
                return

    def renew_updated(self) -> None:
        """Renew the copies that the script has begun to move towards the model."""
        for copy, pairs in self._copies:
            own, initial, now = map(torch.cat, zip(*self._trained(pairs)))
            if not own.equal(initial) and own.dist(initial) < own.dist(now) and copy.is_updated():
                _renew(pairs)

    def forget(self) -> None:
        """Leave the remaining copies as they are."""
        self._copies, self._parameters, self._initial = [], [], {}

    def _trained(self, pairs: list[tuple[Any, Any]]) -> list[tuple[Any, Any, Any]]:
        """Return samples of each copy of a trained parameter, and of the original's initial and current values."""
        return [(_values(t), self._initial[id(p)], _values(p)) for t, p in pairs if id(p) in self._initial]


def _renew(pairs: list[tuple[Any, Any]]) -> None:
    for t, original in pairs:
        if _are_alike(t, original):
            t.data.copy_(original.data)


def _persistent(model: Any) -> list[Any]:
    """List the tensors of the state_dict without calling it, which is collective for a sharded model."""
    return [
        t
        for module in model.modules()
        for key, t in (*module._parameters.items(), *module._buffers.items())
        if t is not None and key not in module._non_persistent_buffers_set
    ]


def _shapes(tensors: list[Any]) -> tuple[Any, ...]:
    return tuple(t.shape for t in tensors)


def _is_plain(t: Any) -> bool:
    """Report whether an object is a dense tensor with values, all of them in this process."""
    return type(t) in (torch.Tensor, torch.nn.Parameter) and t.layout == torch.strided and not t.is_meta


def _are_alike(a: Any, b: Any) -> bool:
    return _is_plain(a) and _is_plain(b) and a.shape == b.shape and 0 not in a.stride()


def _values(t: Any) -> Any:
    return sample(t.flatten() if t.dim() < 2 else t).float().cpu()
