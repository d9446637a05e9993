"""Computes resident layers for neighbours, in the turns that the script gives while it waits."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from functools import partial
from typing import Any

import numpy as np
import torch

from .._devices.transfers import size_in_bytes
from .._layers import budget
from .._layers.turns import Ticket, turns
from .._summing import sketch
from .._summing.observer import kernels
from ..link import Refused
from . import layers, messages
from .calls import Arguments, Call, Passes
from .layers import Layer, Layers
from .messages import Connection, Invalid, field
from .returns import BITS, Packed

WORKSPACE = 32  # the memory of one layer's backward pass, in inputs
# The distance of two adapters above which they differ by more than their peers' rounding, by the bytes of a value.
DRIFT = {2: 0.02, 4: 0.001, 8: 0.001}
CHANGED = "its layers are in another state than in the trial"


class Stage:
    """The requests of all neighbours. Each has a connection and a thread."""

    def __init__(self, own: Layers) -> None:
        self.layers = own
        self.step: int | None = None  # the open one
        self._least = 0  # the first step that has not ended
        self._lock = threading.Lock()
        self._requests: set[Request] = set()

    def listen(self, agent: str, control: Connection) -> None:
        """Accept requests for as long as the agent keeps the connection for offers."""
        threading.Thread(target=self._accept, args=(agent, control), name="starling-stage", daemon=True).start()

    def begin_step(self, step: int) -> None:
        """Let the requests of a step have their turns."""
        self._drop_before(step)
        self.step = step

    def end_step(self) -> None:
        """Free all that the requests of the step still hold."""
        if self.step is not None:
            self._drop_before(self.step + 1)
        self.step = None

    def _drop_before(self, step: int) -> None:
        with self._lock:
            self._least = step
            for request in self._requests:
                if request.step < step:
                    request.abort()

    def _accept(self, agent: str, control: Connection) -> None:
        with suppress(OSError, Refused, RecursionError), closing(Connection.open(agent)) as link:
            link.send("accept")
            try:
                body, size = link.read_head()
            finally:
                if not control.hung_up():
                    self.listen(agent, control)
            self.serve(link, body, size)

    def serve(self, link: Connection, body: dict[str, Any], size: int) -> None:
        """Answer the request that begins with a message, until its caller closes the connection."""
        request = Request(self, link, body.get("step") if type(body.get("step")) is int else -1, size)
        try:
            with self._admitted(request):
                request.answer(body)
        except OSError:
            return
        except Exception as error:  # noqa: BLE001 (a layer may raise anything for a neighbour's arguments)
            why = str(error) if isinstance(error, Invalid) else f"{type(error).__name__}: {error}"
            messages.send(link, "refused", why=why[:200])
        link.drain()  # the agent would discard an answer that is still under way

    @contextmanager
    def _admitted(self, request: Request) -> Iterator[None]:
        with self._lock:
            if request.step not in (self._least, self._least + 1):
                raise Invalid("it is at another step")
            if request.size + sum(each.size for each in self._requests) > messages.MAX_BYTES:
                raise Invalid("it has too many requests")
            self._requests.add(request)
        try:
            yield
        finally:
            with self._lock:
                self._requests.remove(request)


class Request:
    """One call of a neighbour: a forward pass, and perhaps its backward pass."""

    def __init__(self, stage: Stage, link: Connection, step: Any, size: int) -> None:
        self.step = step
        self.size = size
        self._stage = stage
        self._link = link
        self._device = stage.layers.device
        self._ticket = Ticket()
        self._is_training = False
        self._digests: dict[Layer, int] = {}  # once the forward pass has begun

    def abort(self) -> None:
        """End the request from another thread."""
        turns.void(self._ticket)
        self._link.interrupt()

    def answer(self, body: dict[str, Any]) -> None:
        """Compute both passes. Only the caller keeps the gradients."""
        own = self._layers_of(body)
        tensors = messages.read_tensors(self._link, body, self.size)
        self._is_training = field(body, "training", bool)
        with turns.queued(self._ticket):
            with self._turn(own[0]):
                self._check(body, own, tensors)
                x, call = self._call_of(body, own, tensors)
            passes = Passes(call)
            y = self._compute(passes.forward(x), own[-1], lambda: messages.only_like([passes.value], x).cpu())
        messages.send(self._link, "output", [y], states=list(self._digests.values()), kernels=kernels(self._device))
        body, size = self._link.read_head()
        if body.get("kind") != "backward" or size != size_in_bytes(y) or field(body, "bits", int) not in BITS:
            raise Invalid("the message is not the backward pass of this call")
        dy = messages.only_like(messages.read_tensors(self._link, body, size), y)
        with turns.queued(self._ticket):
            with self._turn(own[-1]):
                dy = dy.to(self._device)
            steps = passes.backward(dy, partial(Packed.of, bits=body["bits"]))
            dx = self._compute(steps, own[0], lambda: passes.value.cpu())
        messages.send(self._link, "gradient", [dx])
        for packed in passes.gradients:
            messages.send(self._link, "adapter", packed.data, used=packed.used)

    def _layers_of(self, body: dict[str, Any]) -> list[Layer]:
        first, count = field(body, "first", int), len(field(body, "arguments", list))
        own = self._stage.layers.all[first : first + count]
        if body.get("kind") != "forward" or first < 0 or not 0 < count == len(own):
            raise Invalid("the message is no forward pass through layers of this model")
        return own

    def _check(self, body: dict[str, Any], own: list[Layer], tensors: list[torch.Tensor]) -> None:
        self._digests = {layer: layer.usual.digest for layer in own}
        if any(layer.block.is_absent for layer in own):
            raise Invalid("it does not hold these layers")
        if body.get("states") not in (None, list(self._digests.values())):
            raise Invalid(CHANGED)
        if not tensors or not tensors[0].is_floating_point():
            raise Invalid("the input is no tensor of fractions")
        memory = budget.of(self._device)
        if memory is not None and memory.free < self.size + (WORKSPACE + len(own)) * size_in_bytes(tensors[0]):
            raise Invalid("it lacks the memory for this input")
        theirs, ours = (np.array(each, np.float64) for each in (field(body, "probe", list), layers.probe(own)))
        drift = max((DRIFT[p.element_size()] for p in layers.trained_in(own)), default=0)
        if theirs.shape != ours.shape or not sketch.length(theirs - ours) <= drift * sketch.length(ours):
            raise Invalid("its adapter has other values")

    def _call_of(self, body: dict[str, Any], own: list[Layer], tensors: list[torch.Tensor]) -> tuple[Any, Call]:
        autocast = field(body, "autocast", str)
        call = Call(self._device, field(body, "seed", int), messages.TYPES[autocast] if autocast else None)
        if hasattr(backend := getattr(torch, self._device.type), "set_device"):  # this thread is new
            backend.set_device(self._device)
        staying = field(body, "on_host", list)
        tensors = [t if place in staying else t.to(self._device) for place, t in enumerate(tensors)]
        call.layers = own
        call.arguments = [Arguments.decoded(each, tensors) for each in body["arguments"]]
        return tensors[0], call

    def _compute(self, steps: Iterator[Layer], last: Layer, result: Callable[[], torch.Tensor]) -> torch.Tensor:
        layer = next(steps, None)
        while layer is not None:
            with self._turn(layer):
                layer = next(steps, None)
        with self._turn(last):
            return result()

    @contextmanager
    def _turn(self, layer: Layer) -> Iterator[None]:
        """Wait until the script has begun the step, and has the layer in its usual state."""

        def is_ready() -> bool:
            return self._stage.step == self.step and layer.module.training == self._is_training and layer.is_usual()

        with turns.taking(self._ticket, is_ready):
            if self._link.hung_up():
                raise ConnectionAbortedError
            if self._digests.get(layer, layer.usual.digest) != layer.usual.digest:
                raise Invalid(CHANGED)
            yield
