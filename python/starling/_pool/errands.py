"""Has one call computed by a neighbour. If that is late, another holder and then this peer race with it."""

from __future__ import annotations

import threading
import time
import weakref
from collections.abc import Callable, Iterator
from contextlib import closing
from enum import IntEnum
from typing import Any, NamedTuple

import torch

from .._devices.transfers import size_in_bytes
from .._layers.turns import turns
from .._summing import codes
from ..link import Refused
from . import layers, messages
from .calls import Call, Gradients, Passes
from .messages import Connection, Invalid, field, require_finite
from .returns import Packed
from .stage import CHANGED


class Result(IntEnum):
    """What a call yields, in this order."""

    OUTPUT = 0
    INPUT_GRADIENT = 1
    GRADIENTS = 2


class Terms(NamedTuple):
    """What holds for all calls of a task."""

    agent: str
    step: int
    bits: int  # of the gradients that stages return


class Order:
    """The messages of a call, which any holder may get. Its tensors are on the host."""

    def __init__(self, call: Call, x: torch.Tensor, terms: Terms) -> None:
        """Raise Invalid if a message cannot have the arguments."""
        self.call = call
        self.terms = terms
        self.changed = threading.Condition()  # of this order, or of an attempt at it
        self.dy: torch.Tensor | None = None
        tensors = {id(x): x}

        def place_of(t: torch.Tensor) -> int:
            tensors[id(t)] = t
            return list(tensors).index(id(t))

        self.fields = {
            "arguments": [arguments.encoded(place_of) for arguments in call.arguments],
            "on_host": [place for place, t in enumerate(tensors.values()) if t.device != call.device],
            "first": call.layers[0].index,
            "step": terms.step,
            "seed": call.seed,
            "autocast": messages.NAMES[call.autocast] if call.autocast else "",
            "training": call.layers[0].module.training,
            "probe": layers.probe(call.layers),
        }
        if len(tensors) > messages.MAX_TENSORS or sum(map(size_in_bytes, tensors.values())) > messages.MAX_BYTES:
            raise Invalid("the arguments are too large")
        self.tensors = [t.detach().cpu() for t in tensors.values()]

    def go_back(self, dy: torch.Tensor) -> None:
        """Ask for the backward pass."""
        dy = dy.detach().to("cpu", self.tensors[0].dtype)
        with self.changed:
            self.dy = dy
            self.changed.notify_all()

    def wait_for(self, condition: Callable[[], Any], deadline: float) -> None:
        """Let the stage of this peer compute, until a condition on the attempts holds."""
        with turns.waiting(), self.changed:
            self.changed.wait_for(condition, deadline - time.monotonic())


class Attempt:
    """One holder's work on an order. Its thread never touches a device."""

    def __init__(self, order: Order, holder: str, states: list[int] | None) -> None:
        """states are the digests that the holder's layers have had in their trial, or None for a trial."""
        self.holder = holder
        self.states = states
        self.kernels = ""  # of the holder's device
        self.failure = ""
        self._order = order
        self._results: list[Any] = []
        self._link: Connection | None = None
        self._is_closed = False
        threading.Thread(target=self._run, name="starling-errand", daemon=True).start()

    def has(self, result: Result) -> bool:
        """Report whether a result has arrived."""
        return len(self._results) > result

    def take(self, result: Result) -> Any:
        """Return that on the device."""
        value, device = self._results[result], self._order.call.device
        if result is not Result.GRADIENTS:
            return value.to(device)
        pairs = zip(value, self._order.call.layers)
        return [each for packed, layer in pairs for each in packed.unpack(layer.usual.trained)]

    def close(self) -> None:
        """Let the holder free what it keeps."""
        with self._order.changed:
            self._is_closed = True
            if self._link is not None:
                self._link.interrupt()
            self._order.changed.notify_all()

    def _run(self) -> None:
        order = self._order
        try:
            with closing(Connection.open(order.terms.agent)) as self._link:
                for result in () if self._is_closed else self._converse(self._link):
                    with order.changed:
                        self._results.append(result)
                        order.changed.notify_all()
        except (OSError, Refused, ValueError, RecursionError) as error:
            with order.changed:
                self.failure = str(error) if isinstance(error, Invalid) else "the connection has ended"
                order.changed.notify_all()

    def _converse(self, link: Connection) -> Iterator[Any]:
        order, x = self._order, self._order.tensors[0]
        link.send("call", to=self.holder)
        messages.send(link, "forward", order.tensors, states=self.states, **order.fields)
        body, tensors = _read(link, "output", size_in_bytes(x))
        self.kernels = field(body, "kernels", str)
        self.states = field(body, "states", list)
        if len(self.states) != len(order.call.layers):
            raise Invalid("the output has no state for each layer")
        yield require_finite(messages.only_like(tensors, x))
        with order.changed:
            order.changed.wait_for(lambda: self._is_closed or order.dy is not None)
        if self._is_closed or order.dy is None:
            return
        messages.send(link, "backward", [order.dy], bits=order.terms.bits)
        yield require_finite(messages.only_like(_read(link, "gradient", size_in_bytes(x))[1], x))
        yield [self._read_gradients(link, layer.usual.trained) for layer in order.call.layers]

    def _read_gradients(self, link: Connection, trained: list[torch.Tensor]) -> Packed:
        body, data = _read(link, "adapter", codes.size_of(sum(p.numel() for p in trained) + codes.BLOCK, codes.EXACT))
        packed = Packed(data, field(body, "used", list))
        packed.check(trained, self._order.terms.bits)
        return packed


def _read(link: Connection, kind: str, limit: int) -> tuple[dict[str, Any], list[torch.Tensor]]:
    body, size = link.read_head()
    if body.get("kind") == "refused":
        raise Invalid(field(body, "why", str)[:200])
    if body.get("kind") != kind or size > limit:
        raise Invalid(f"the answer is not the {kind} of this call")
    return body, messages.read_tensors(link, body, size)


class Backup:
    """This peer's own work on a call, for which it reads the layers."""

    def __init__(self, call: Call, x: torch.Tensor) -> None:
        self.dy: Any = None  # it must be set before the backward pass
        self._results: list[Any] = []
        self._steps = self._compute(Passes(call), x)

    def has(self, result: Result) -> bool:
        """Report whether a result is complete."""
        return len(self._results) > result

    def take(self, result: Result) -> Any:
        """Return that."""
        return self._results[result]

    def advance(self) -> None:
        """Compute at most one layer."""
        layer = next(self._steps, None)
        if layer is not None and not layer.usual.is_current():
            raise Refused("model", "a layer has changed since its forward pass at another peer: set train.pool=never")

    def _compute(self, passes: Passes, x: torch.Tensor) -> Iterator[layers.Layer | None]:
        yield from passes.forward(x)
        self._results.append(passes.value)
        yield None
        yield from passes.backward(self.dy)
        self._results += passes.value, [each for layer in passes.gradients for each in layer]


class Tally:
    """What the errands of a peer have shown."""

    def __init__(self) -> None:
        self.calls = 0
        self.backups = 0  # calls of which this peer has computed a result first
        self.waited = 0  # nanoseconds in which this peer has computed nothing
        self.late: set[str] = set()  # holders that have lost a race
        self.changed: set[str] = set()  # holders that need a new trial


class Errand:
    """The race for the results of one order. Its holders free the call when autograd drops the errand."""

    def __init__(
        self, order: Order, x: torch.Tensor, holders: dict[str, list[int]], patience: float, tally: Tally
    ) -> None:
        """holders has the states of each one's layers. They are asked in their order."""
        self.call = order.call
        self._order = order
        self._x = x.detach()
        self._dy: torch.Tensor | None = None
        self._holders = list(holders.items())
        self._patience = patience
        self._tally = tally
        self._attempts: list[Attempt] = []
        self._backup: Backup | None = None
        self._has_had_backup = False
        tally.calls += 1
        weakref.finalize(self, _close_all, self._attempts)

    def output(self) -> Any:
        """Return the output of the last layer."""
        return self._race(Result.OUTPUT).detach()  # autograd would otherwise tie this errand into a cycle

    def input_gradient(self, dy: torch.Tensor) -> Any:
        """Return the gradient of the input. Those of the parameters are then under way."""
        if self._dy is not None or threading.get_ident() != turns.script:  # a second pass, or a thread of autograd
            self._release()
        self._dy = dy
        if self._attempts or self._holders:
            self._order.go_back(dy)
        return self._race(Result.INPUT_GRADIENT)

    def gradients(self) -> Gradients:
        """Return the gradients of the trained parameters."""
        gradients: Gradients = self._race(Result.GRADIENTS)
        self._release()
        return gradients

    def _release(self) -> None:
        """Leave any further pass to this peer."""
        self._holders = []
        self._backup = None
        _close_all(self._attempts)

    def _race(self, result: Result) -> Any:
        deadline = time.monotonic() + self._patience
        while (winner := self._winner(result)) is None:
            if self._backup is not None:
                self._backup.dy = self._dy
                self._backup.advance()
            elif self._is_lost() or time.monotonic() >= deadline:
                self._start_another()
                deadline = time.monotonic() + self._patience
            else:
                began = turns.own_time()
                self._order.wait_for(lambda: self._winner(result) or self._is_lost(), deadline)
                self._tally.waited += turns.own_time() - began
        self._keep_only(winner)
        return winner.take(result)

    def _winner(self, result: Result) -> Attempt | Backup | None:
        racers: list[Attempt | Backup | None] = [*self._attempts, self._backup]
        return next((each for each in racers if each is not None and each.has(result)), None)

    def _is_lost(self) -> bool:
        return all(attempt.failure for attempt in self._attempts)

    def _start_another(self) -> None:
        if self._holders:
            self._attempts.append(Attempt(self._order, *self._holders.pop(0)))
        else:
            self._backup = Backup(self.call, self._x)

    def _keep_only(self, winner: Attempt | Backup) -> None:
        for loser in [attempt for attempt in self._attempts if attempt is not winner]:
            self._attempts.remove(loser)
            self._tally.late.add(loser.holder)
            if loser.failure == CHANGED:
                self._tally.changed.add(loser.holder)
            loser.close()
        if winner is not self._backup:
            self._backup = None
        elif not self._has_had_backup:
            self._has_had_backup = True
            self._tally.backups += 1


def _close_all(attempts: list[Attempt]) -> None:
    while attempts:
        attempts.pop().close()
