"""Computes one call of a range of layers. A stage and the backup at the caller run the same code."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any, NamedTuple

import torch

from .._session.generators import seed_device
from .layers import Layer
from .messages import Invalid, decode, encode

_TORCH: Any = torch  # the stubs of old versions lack what this module needs
Gradients = list[Any]  # of some trained parameters; one is None if the call has not used it


class Arguments(NamedTuple):
    """What a layer gets besides its input."""

    args: tuple[Any, ...]
    options: dict[str, Any]

    def encoded(self, place_of: Callable[[torch.Tensor], Any]) -> list[Any]:
        """Return them in JSON, or raise Invalid."""
        options = {name: encode(value, place_of) for name, value in self.options.items()}
        return [[encode(value, place_of) for value in self.args], options]

    @staticmethod
    def decoded(value: Any, tensors: list[torch.Tensor]) -> Arguments:
        """Undo that."""
        if type(value) is not list or list(map(type, value)) != [list, dict]:
            raise Invalid("a layer has no list of arguments and options")
        options = {name: decode(each, tensors) for name, each in value[1].items()}
        return Arguments(tuple(decode(each, tensors) for each in value[0]), options)


def autocast_of(device: torch.device) -> Any:
    """Return the type to which this thread casts, or None."""
    is_on = _TORCH.amp.is_autocast_available(device.type) and _TORCH.is_autocast_enabled(device.type)
    return _TORCH.get_autocast_dtype(device.type) if is_on else None


class Call:
    """Consecutive layers and their arguments. On one kind of device, each repetition draws the same random numbers."""

    def __init__(self, device: torch.device, seed: int, autocast: Any) -> None:
        self.device = device
        self.seed = seed
        self.autocast = autocast
        self.layers: list[Layer] = []
        self.arguments: list[Arguments] = []
        self.has_drawn = False  # random numbers

    def output(self, place: int, x: torch.Tensor) -> Any:
        """Call one of the layers as the model would."""
        layer, (args, options) = self.layers[place], self.arguments[place]
        with self._seeded(self.seed + layer.index), ExitStack() as stack:
            if autocast_of(self.device) != self.autocast:  # its cache is one for all threads, with gradients or not
                stack.enter_context(_TORCH.autocast(self.device.type, self.autocast, bool(self.autocast), False))
            return layer.module(x, *args, **options)

    def run(self, place: int, x: torch.Tensor) -> Any:
        """Return the tensor of output, without the layer's own checkpoint, which torch.autograd.grad may not allow."""
        attributes = vars(self.layers[place].module)
        saved = {name: attributes[name] for name in ["gradient_checkpointing"] if name in attributes}
        attributes.update(dict.fromkeys(saved, False))
        try:
            return tensor_of(self.output(place, x))
        finally:
            attributes.update(saved)

    @contextmanager
    def _seeded(self, seed: int) -> Iterator[None]:
        backend = getattr(torch, self.device.type)
        devices = [self.device] if hasattr(backend, "get_rng_state") else []

        def states() -> list[Any]:
            return [torch.get_rng_state(), *(backend.get_rng_state(device) for device in devices)]

        before = states()
        _TORCH.default_generator.manual_seed(seed)
        for device in devices:
            seed_device(device, seed)
        seeded = states()
        try:
            yield
            self.has_drawn |= not all(map(torch.equal, seeded, states()))
        finally:
            torch.set_rng_state(before[0])
            for device in devices:
                backend.set_rng_state(before[1], device)


def tensor_of(output: Any) -> Any:
    """Return the tensor in the output of a pure layer."""
    return output[0] if type(output) is tuple else output


class Passes:
    """The two passes of a call. It keeps only the input of each layer, and repeats the layer in the backward pass.

    Each pass yields a layer before it computes that.
    """

    def __init__(self, call: Call) -> None:
        self.value: Any = None  # the output after the forward pass, and the input's gradient after the backward pass
        self.gradients: list[Any] = []  # by layer
        self._call = call
        self._inputs: list[torch.Tensor] = []

    def forward(self, x: torch.Tensor) -> Iterator[Layer]:
        """Compute the output."""
        self.value = x.detach()
        for place, layer in enumerate(self._call.layers):
            yield layer
            self._inputs.append(self.value)
            with torch.no_grad():
                self.value = self._call.run(place, self.value)

    def backward(self, dy: torch.Tensor, code: Callable[[Gradients], Any] = list) -> Iterator[Layer]:
        """Compute the gradients, and keep the code of each layer's."""
        self.value = dy
        for place, layer in reversed(list(enumerate(self._call.layers))):
            yield layer
            with torch.enable_grad(), _TORCH.autograd.set_multithreading_enabled(False):
                x = self._inputs.pop().detach().requires_grad_()
                y = self._call.run(place, x)
                self.value, *own = torch.autograd.grad(y, [x, *layer.usual.trained], self.value, allow_unused=True)
            self.gradients.insert(0, code(own))
