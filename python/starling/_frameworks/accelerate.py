"""Attaches a loop whose model and optimizer have gone through Accelerator.prepare."""

from __future__ import annotations

import ast
import logging
import sys
from collections.abc import Callable, Iterator
from functools import partial
from itertools import islice
from operator import length_hint
from typing import Any

from .._auto import command, folders
from .._hooks import source
from .._hooks.patches import around
from .._loops import counting
from .._loops.unedited import Unedited
from .._refusal import refuse
from .._session import generators
from .._unedited import auto as plain
from ..mesh import Mesh

log = logging.getLogger("starling")


def attach(package: Any) -> None:
    """Patch accelerate, unless its loops are treated like all others."""
    if command.LOSS:
        return
    training = Training()
    around(package.Accelerator, "prepare_optimizer", training.prepare_optimizer)
    around(package.Accelerator, "backward", training.backward)
    around(package.Accelerator, "end_training", training.end_training)
    around(package.data_loader.DataLoaderShard, "__iter__", training.iterate)


def restrict(package: Any) -> None:
    """Let only the speaker write to shared folders."""
    folders.restrict(package.Accelerator, "save_state", lambda call: call.get("output_dir") or call["self"].project_dir)
    folders.restrict(package.Accelerator, "save_model", lambda call: call.get("save_directory"))


class Training:
    """The loops of one process. The public methods wrap those of accelerate."""

    def __init__(self) -> None:
        self._accelerator: Any = None  # the last that has prepared an optimizer
        self._mesh: Mesh | None = None
        self._passes: Unedited | None = None
        self._loader: Any = None  # of those
        self._is_plain = False  # the loop takes all steps in that mesh, and the peers divide its calls

    def prepare_optimizer(self, original: Callable[..., Any], accelerator: Any, *args: Any, **options: Any) -> Any:
        if command.may_attach():
            self._close()
            self._accelerator = accelerator
        return original(accelerator, *args, **options)

    def backward(self, original: Callable[..., None], accelerator: Any, loss: Any, **options: Any) -> None:
        original(accelerator, loss, **options)
        if accelerator is not self._accelerator:
            return
        if self._mesh is None and command.may_attach():
            self._join_without_total()
        if self._mesh is not None and not self._is_plain and loss.numel() == 1:
            self._mesh.log(loss=loss.detach())

    def end_training(self, original: Callable[..., None], accelerator: Any, *args: Any, **options: Any) -> None:
        if accelerator is self._accelerator:
            self._close()
        original(accelerator, *args, **options)

    def iterate(self, original: Callable[[Any], Iterator[Any]], loader: Any) -> Iterator[Any]:
        if self._accelerator is None or not command.may_attach():
            return original(loader)
        return self._batches(partial(original, loader), loader)

    def _batches(self, original: Callable[[], Iterator[Any]], loader: Any) -> Iterator[Any]:
        trains = ".backward(" in _calling_loop()
        if trains and self._passes is None and not self._is_plain:
            self._begin(loader)
        passes = self._passes
        if passes is None or not trains or loader is not self._loader:
            yield from original()
            return
        yield from passes.next_epoch(original)
        if passes.is_over:
            self._close()  # the script saves the final average

    def _begin(self, loader: Any) -> None:
        is_prepared = any(each is loader for each in self._accelerator._dataloaders)  # unlike skip_first_batches
        epochs = _epochs_left()
        if not epochs or not is_prepared or not length_hint(loader):
            if self._mesh is None:
                self._join_without_total()  # before the loader draws its order
            return
        mesh = self._mesh or self._bind(self._join())
        if mesh.session.clock.reading.clocked:
            if mesh.session.unregistered is not None:
                mesh.session.unregistered.restore_early()
            self._loader = loader
            self._passes = Unedited(mesh, loader, epochs)

    def _models(self) -> list[Any]:
        groups = [group for optimizer in self._accelerator._optimizers for group in optimizer.param_groups]
        trained = {id(p) for group in groups for p in group["params"]}
        models = dict.fromkeys(self._accelerator._models)
        return [model for model in models if not trained.isdisjoint(map(id, model.parameters()))]

    def _join_without_total(self) -> None:
        with generators.in_common():
            mesh = self._join()
        self._is_plain = not self._accelerator.state.deepspeed_plugin and plain.loop().adopt(mesh)
        if self._is_plain:
            return
        mesh.session.generators.take_over()
        self._bind(mesh)
        log.warning(
            "the length of this loop is unknown, so the peers average their models but each takes all steps; to "
            "finish sooner, read the prepared loader inside `for epoch in range(...)`"
        )

    def _join(self) -> Mesh:
        command.claim("accelerate", "Accelerator")
        from .. import pytorch
        from .._torch import optimizers

        models = self._models()
        if not models:
            refuse("the optimizer trains no prepared model: pass the model to Accelerator.prepare too")
        *others, last = self._accelerator._optimizers
        model = models[0] if len(models) == 1 else sys.modules["torch"].nn.ModuleList(models)
        optimizers.check(last, model)
        mesh = pytorch.join(model, None, None, "", "", optimizer=last)
        mesh.state.add(**{f"optimizer {i + 2}": each for i, each in enumerate(others)})
        self._mesh = mesh
        return mesh

    def _bind(self, mesh: Mesh) -> Mesh:
        """Make the optimizer report its steps, as starling.wrap does."""
        from .._torch import optimizers

        optimizers.bind(self._accelerator._optimizers[-1], mesh)
        return mesh

    def _close(self) -> None:
        if self._is_plain:
            plain.loop().finish()
            self._is_plain = False
        if self._passes is not None:
            self._passes.close()
        if self._mesh is not None:
            self._mesh.close()
        self._passes = self._mesh = self._loader = None


def _calling_loop() -> str:
    """Return the source of the loop that asks for a batch."""
    with source.READ.guard():
        if loop := source.calling_loop():
            return counting.text_of(loop)
    return ""


def _epochs_left() -> int | None:
    """Return how often the calling loop will run, including this time."""
    loops = ((loop, call) for call in source.stack(libraries=True) for loop in call.loops)
    for loop, call in islice(loops, 1, 2):
        if ".prepare(" not in ast.unparse(loop):
            return source.iterations_left(loop, call)
    return 1
