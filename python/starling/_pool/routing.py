"""Intercepts a model's calls of its layers, and passes those of a neighbour's stage to that neighbour."""

from __future__ import annotations

import inspect
import threading
import time
import weakref
import zlib
from collections.abc import Callable
from contextlib import suppress
from functools import cache, partial
from typing import Any, NamedTuple

import torch

from .._calls import trees
from .._devices.transfers import size_in_bytes, wait_for
from .._layers.turns import turns
from . import graph, messages
from .calls import Arguments, Call, autocast_of, tensor_of
from .errands import Errand, Order, Tally, Terms
from .graph import Promise, Receipt
from .layers import Layer, Layers
from .messages import Invalid
from .trials import Trial, Verdicts

_TORCH: Any = torch  # the stubs of old versions lack what this module needs


class Hop(NamedTuple):
    """The stage of a neighbour."""

    layers: range
    holders: list[str]


class Route(NamedTuple):
    """The agent's answer to an offer."""

    own: range = range(0)
    hops: tuple[Hop, ...] = ()
    patience: float = 0  # seconds after which a holder is late
    usual: float = 0  # bytes of the input for which that holds

    def patience_for(self, x: torch.Tensor) -> float:
        """Return the patience for another input."""
        return self.patience * max(size_in_bytes(x) / (self.usual or size_in_bytes(x)), 1)


class Chain:
    """The calls of a hop's layers so far. Each has had the output of the one before."""

    def __init__(self, hop: Hop, call: Call, x: torch.Tensor) -> None:
        self.hop = hop
        self.call = call
        self.values = [x]  # that this peer has computed
        self.last: Callable[[], Any] = lambda: x  # returns what the model has got
        self._has_graph = torch.is_grad_enabled()

    def continues_with(self, layer: Layer, x: Any) -> bool:
        """Report whether the model only passes the last output on."""
        is_next = layer.index == self.hop.layers[0] + len(self.call.layers) and x is self.last()
        is_alike = torch.is_grad_enabled() == self._has_graph and autocast_of(self.call.device) == self.call.autocast
        return is_next and is_alike and len(self.values) == 1

    def compute(self, count: int) -> torch.Tensor:
        """Return the value after some layers, as the model would have got it."""
        with torch.set_grad_enabled(self._has_graph):
            for place in range(len(self.values) - 1, count):
                output = self.call.output(place, self.values[-1])
                self.call.layers[place].note(self.values[-1], output)
                self.values.append(tensor_of(output))
        return self.values[count]


class Work:
    """The passes of one piece of a task."""

    current: Work | None = None

    def __init__(self, own: Layers, route: Route, terms: Terms, verdicts: Verdicts, tally: Tally) -> None:
        self.has_errands = False
        self.trials: list[Trial] = []
        self.size = 0  # bytes of the largest input
        self.pace = 0.0  # seconds of a resident layer's forward pass, for each byte of its input
        self._layers = own
        self._route = route
        self._terms = terms
        self._verdicts = verdicts
        self._tally = tally
        self._hops = {hop.layers[0]: hop for hop in route.hops}
        self._receipts: dict[int, Receipt] = {}
        self._chain: weakref.ref[Chain] | None = None  # the promises keep it
        self._chains = 0
        for kind in {type(layer.module) for layer in own.all}:
            _intercept(kind)

    def layer_of(self, module: Any, caller: Any) -> Layer | None:
        """Return a layer that the model's own loop calls. A checkpoint around it would keep a promise."""
        is_direct = threading.get_ident() == turns.script and caller.f_code is self._layers.caller
        return self._layers.by_module.get(id(module)) if is_direct else None

    def route(self, layer: Layer, x: Any, arguments: Arguments, compute: Callable[[Any], Any]) -> Any:
        """Return the output of a layer. compute does that as usual."""
        if layer.index == 0:
            self._receipts = {first: Receipt(self._span(hop)) for first, hop in self._hops.items()}
        chain = self._chain() if self._chain else None
        is_deferrable = self._is_deferrable(layer, arguments)
        if not (chain and is_deferrable and chain.continues_with(layer, x)):
            x = graph.kept(x)
            chain = self._begin_chain(layer, x) if is_deferrable else None
        if chain is None:
            return self._compute(layer, x, arguments, compute)
        chain.call.layers.append(layer)
        chain.call.arguments.append(arguments)
        if layer.index == chain.hop.layers[-1]:
            self._chain = None
            return layer.output_of(self._finish(chain))
        promise = Promise.of(chain.values[0], partial(chain.compute, len(chain.call.layers)))
        chain.last = weakref.ref(promise)
        self._chain = weakref.ref(chain)
        return layer.output_of(promise)

    def _span(self, hop: Hop) -> list[Layer]:
        return self._layers.all[hop.layers.start : hop.layers.stop]

    def _is_deferrable(self, layer: Layer, arguments: Arguments) -> bool:
        if not layer.is_pure or not any(layer.index in hop.layers for hop in self._route.hops):
            return False
        with suppress(Invalid):
            arguments.encoded(id)
            return layer.is_usual()
        return False

    def _begin_chain(self, layer: Layer, x: Any) -> Chain | None:
        hop = self._hops.get(layer.index)
        if hop is None or not messages.is_sendable(x) or not x.is_floating_point():
            return None
        self._chains += 1
        seed = zlib.crc32(f"{torch.initial_seed()} {self._chains}".encode())
        return Chain(hop, Call(self._layers.device, seed, autocast_of(self._layers.device)), x)

    def _compute(self, layer: Layer, x: Any, arguments: Arguments, compute: Callable[[Any], Any]) -> Any:
        """Call a layer at once, and learn from that."""
        if not messages.is_sendable(x):
            return compute(x)
        self.size = max(self.size, size_in_bytes(x))
        is_new = not layer.is_pure and layer.is_usual()
        tensors = [x, *filter(messages.is_sendable, trees.leaves_of(arguments))] if is_new else []
        versions = [t._version for t in tensors]
        output = compute(x) if self.pace or layer.block.is_absent else self._timed(compute, x)
        if is_new and versions == [t._version for t in tensors]:
            layer.note(x, output)
        return output

    def _timed(self, compute: Callable[[Any], Any], x: torch.Tensor) -> Any:
        wait_for(x)
        began = time.perf_counter()
        output = compute(x)
        wait_for(x)
        self.pace = (time.perf_counter() - began) / size_in_bytes(x)
        return output

    def _finish(self, chain: Chain) -> Any:
        """Return the output of a whole hop: from a holder that has passed its trial, or else from this peer."""
        call, x = chain.call, chain.values[0]
        self.size = max(self.size, size_in_bytes(x))
        holders = [holder for holder in chain.hop.holders if holder not in self._tally.late]
        passed = {holder: states for holder in holders if (states := self._verdicts.states(holder, call))}
        due = [holder for holder in holders if self._verdicts.is_due(holder, call)]
        is_on_trial = any(trial.call.layers == call.layers for trial in self.trials)
        try:
            order = Order(call, x, self._terms) if passed or due and not is_on_trial else None
        except Invalid:
            order = None
        if order and passed:
            self.has_errands = True
            errand = Errand(order, x, passed, self._route.patience_for(x), self._tally)
            return graph.output_of(errand, self._receipts.pop(chain.hop.layers[0], None) or Receipt(call.layers), x)
        y = chain.compute(len(call.layers))
        if order and y.requires_grad and all(layer.is_pure for layer in call.layers):
            self.trials.append(Trial(order, due, x, y))
        return y

    def close(self) -> None:
        """Let the model call its layers as usual."""
        Work.current = None
        self._receipts.clear()
        while self.trials:
            self.trials.pop().close()


@cache
def _intercept(kind: Any) -> None:
    original = kind.__call__

    def call(module: Any, *args: Any, **options: Any) -> Any:
        work = None if _TORCH.compiler.is_compiling() else Work.current
        frame: Any = work and inspect.currentframe()
        layer = work.layer_of(module, frame.f_back) if work and args else None
        del frame  # it refers to itself
        if work is None or layer is None:
            return original(module, *args, **options)
        rest = args[1:]
        return work.route(layer, args[0], Arguments(rest, options), lambda x: original(module, x, *rest, **options))

    kind.__call__ = call
