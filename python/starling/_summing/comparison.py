"""Makes the gradients of a verification's first steps comparable with those of another run."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import ExitStack
from typing import Any

import torch

from .._checks.watch import local
from .._hooks.patches import around
from .._session import verification
from .._session.generators import Generators
from . import sketch
from .channel import Channel
from .codes import EXACT
from .instruction import WHOLE, Action, Instruction
from .traces import is_batch_norm, without_dropout

DROPOUTS = ("dropout", "dropout1d", "dropout2d", "dropout3d", "alpha_dropout", "feature_alpha_dropout")


def switch_dropout_off(package: Any) -> None:
    """Patch PyTorch for a verification. A script may pass its rate to the function, and not store it in a layer."""

    def keep(_original: Any, *args: Any, **options: Any) -> Any:
        return args[0] if args else options["input"]

    for name in DROPOUTS if verification.is_wanted() else ():
        around(package.nn.functional, name, keep)


class Comparison:
    """The compared steps of one model. All have its initial weights, so a difference cannot grow."""

    def __init__(self, module: Any, tensors: Callable[[], list[Any]]) -> None:
        self._tensors = tensors
        self._initial = [local(t).to("cpu", copy=True) for t in tensors()]
        self._patches = ExitStack()
        self._patches.enter_context(without_dropout(module))
        self._frozen: list[Any] = []  # the layers of BatchNorm that are running, and would be training
        for layer in module.modules():
            if is_batch_norm(layer):
                self._patches.enter_context(layer.register_forward_pre_hook(self._freeze))
                self._patches.enter_context(layer.register_forward_hook(self._thaw))
            if isinstance(layer, (torch.nn.Linear, torch.nn.modules.conv._ConvNd)):
                self._patches.enter_context(layer.register_forward_hook(_note_precision))

    def begin_step(self) -> None:
        """Return to the initial weights, or end the comparison."""
        if not verification.compares():
            self._patches.close()
            return
        for tensor, initial in zip(self._tensors(), self._initial):
            local(tensor).copy_(initial)

    def end_step(self, number: int, gradient: Any, parameters: list[Any]) -> None:
        """Record a step after its optimizer, with the sample of the gradient that the tensors of the parameters had.

        Each value of the update is weighted by the size of its gradient, because Adam turns the rounding of a zero
        into a full step.
        """
        if not verification.compares() or (projected := sketch.of(gradient)) is None:
            return
        initial = {t.data_ptr(): before for t, before in zip(map(local, self._tensors()), self._initial)}
        update = None
        if all(type(p) is torch.nn.Parameter and p.data_ptr() in initial for p in parameters):  # none is sharded
            before = sketch.sample([initial[p.data_ptr()] for p in parameters], parameters)
            update = sketch.of((sketch.sample(parameters, parameters) - before) * abs(gradient))
        verification.record(number, projected, update)

    def _freeze(self, layer: Any, _: Any) -> None:
        if layer.training:
            verification.note("batch_norm")
        if layer.training and not verification.uses_statistics():
            layer.training = False
            self._frozen.append(layer)

    def _thaw(self, *_: Any) -> None:
        while self._frozen:
            self._frozen.pop().training = True


def _note_precision(_layer: Any, _inputs: Any, output: Any) -> None:
    if output.is_cuda or output.dtype in (torch.float16, torch.bfloat16):  # CUDA's convolutions use TF32
        verification.note("half")


class Noise:
    """Notes whether the model's passes draw random numbers in a compared step."""

    def __init__(self, generators: Generators) -> None:
        self._generators = generators
        self._before: int | None = None

    def begin(self) -> None:
        """Call this before a pass, once the generators have their seeds."""
        self._before = self._generators.checksum() if verification.compares() else None

    def end(self) -> None:
        """Call this after it."""
        before, self._before = self._before, None
        if before is not None and before != self._generators.checksum():
            verification.note("noise")


class Unshared(Channel):
    """Answers for the agent of a lone peer, so that its compared steps have the random numbers of shared ones."""

    def task(self) -> Instruction:
        """Return the instruction to train all of a batch."""
        return Instruction(Action.TRAIN, EXACT, range(self.vector.parts))

    def submit(self, **fields: Any) -> Instruction:
        return WHOLE
