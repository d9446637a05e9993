"""Watches the passes of an audit for what may rightly make their result differ from another peer's."""

from __future__ import annotations

import platform
import zlib
from contextlib import ExitStack
from functools import cache
from typing import Any

import torch

from .._hooks import dynamo
from .._session.generators import Generators
from . import fingerprint

# The relative spacing of numbers.
SINGLE = torch.finfo(torch.float32).eps
TF32 = 2.0**-10  # a GPU may compute float32 with that
COARSEST = torch.finfo(torch.bfloat16).eps  # an 8-bit layer rounds its inputs about as much
INTEGERS = {2: torch.int16, 4: torch.int32}  # by their bytes


class Observer:
    """The passes of one audit. Call resume before each, and pause after its backward pass."""

    def __init__(self, model: Any, generators: Generators, is_compiled: bool) -> None:
        self._generators = generators
        self._layers = {id(layer): layer for layer in model.modules()}
        self._device = next(model.parameters()).device
        # Hooks and other attributes would make it compile again.
        self.is_compiled = is_compiled or dynamo.compiles() or any(map(_is_compiled, self._layers.values()))
        self.precision = COARSEST if self.is_compiled else SINGLE if self._device.type == "cpu" else TF32
        self.inputs: int | None = None  # a hash of the first that a layer has been given
        self.perturbs = False  # the last bit of the output of each layer with parameters
        self._has_drawn = False
        self._states: int | None = None  # of the generators before the current pass
        self._hooks = ExitStack()

    def resume(self) -> None:
        """Begin a pass, once the generators have their seeds."""
        self.pause()
        self._states = self._generators.checksum()
        if not self.is_compiled:
            hooks = torch.nn.modules.module  # a hook on the model itself would be copied and pickled with it
            self._hooks.enter_context(hooks.register_module_forward_pre_hook(self._before))
            self._hooks.enter_context(hooks.register_module_forward_hook(self._after))

    def pause(self) -> None:
        """End a pass."""
        self._hooks.close()
        before, self._states = self._states, None
        self._has_drawn |= before is not None and before != self._generators.checksum()

    @property
    def noise(self) -> int:
        """A number that is equal where one seed gives the same random numbers, or 0 if the passes have drawn none."""
        return zlib.crc32(f"{_kernels(self._device)} {self.precision}".encode()) | 1 if self._has_drawn else 0

    def _before(self, layer: Any, inputs: Any) -> None:
        if self.inputs is None and id(layer) in self._layers:
            self.inputs = fingerprint.exact(inputs)

    def _after(self, layer: Any, _: Any, output: Any) -> Any:
        is_plain = type(output) is torch.Tensor and output.layout == torch.strided and not output.is_nested
        if id(layer) not in self._layers or not is_plain or not output.is_floating_point():
            return None
        spacing, own = torch.finfo(output.dtype).eps, list(layer.parameters(recurse=False))
        is_8_bit = any(p.dtype == torch.int8 for p in own)
        self.precision = max(self.precision, COARSEST if is_8_bit else min(spacing, COARSEST))
        if not self.perturbs or not own or output.element_size() not in INTEGERS:
            return None
        values = output.detach()
        bits = values.view(INTEGERS[output.element_size()]) ^ max(round(self.precision / spacing), 1)
        return output + (bits.view(output.dtype) - values)


def _is_compiled(layer: Any) -> bool:
    return "_orig_mod" in layer._modules or getattr(layer, "_compiled_call_impl", None) is not None


@cache
def _kernels(device: Any) -> str:
    """Name the code that turns a seed into random numbers on a device."""
    name = platform.machine()
    if device.type == "cpu":
        name += getattr(getattr(torch.backends, "cpu", None), "get_cpu_capability", str)()  # since version 2.1
    elif describe := getattr(getattr(torch, device.type, None), "get_device_name", None):
        name = describe(device)  # its number of processors decides which thread draws a value
    return f"{torch.__version__} {device.type} {name}"
