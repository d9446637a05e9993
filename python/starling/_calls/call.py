"""The forward and the backward passes of one divided call."""

from __future__ import annotations

import copy
import time
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from functools import partial
from typing import Any, NamedTuple, Protocol

import torch

from .._clock.overhead import overhead
from .._devices.transfers import clone_all, copy_all, wait_for
from .._hooks import calls
from .._summing.traces import is_batch_norm
from . import deferred, graphs, trees
from .division import Division, Peers, Share
from .joints import Joint, Kind, Part, Unfit
from .site import Site
from .timers import Timer
from .trial import Finding
from .verdicts import Verdict

SECOND_ORDER = "the script differentiates it with torch.autograd.grad, or twice"


class Course(Peers, Protocol):
    """What a call needs of the steps of its loop. Its backward pass may belong to a later step."""

    def count(self, work: float, lone: float) -> None:
        """Add the nanoseconds of a pass to the step: those for all rows at this peer's pace, and one machine's."""

    def propagate(self, call: Call, upstream: Sequence[Any]) -> dict[range, list[Any]]:
        """Add to the step's gradient. Return the results of Call.backward for the rows that this has needed."""

    def discarding(self) -> AbstractContextManager[None]:
        """Keep the gradients of a backward pass from the parameters."""


class Pass(NamedTuple):
    """A forward pass over some rows, with its graph."""

    sources: list[Any]
    leaves: list[Any]  # of the output
    parts: list[Part]  # one for each rule


class Call:
    """A piece depends only on its rows, and not on the peer that computes it, so any peer can replace any other."""

    def __init__(self, course: Course, site: Site, verdict: Verdict, name: str, division: Division) -> None:
        """name is the same at all peers, and at no other call."""
        assert verdict.finding is not None
        self.site = site
        self.name = name
        self._course = course
        self._verdict = verdict
        self._finding: Finding = verdict.finding
        self.division = division
        self._passes: dict[range, Pass] = {}  # this peer's own, until its backward pass
        self._totals: list[float] = []  # the denominator of each mean

    # The forward pass.

    def output(self) -> Any:
        """Return what the module would have, or raise Unfit."""
        rules, site = self._finding.rules, self.site
        columns = self.division.gather(f"{self.name} outputs", self._forward, [(r.dtype, r.device) for r in rules])
        self._totals = [sum(part.denominators[0] for part in parts if part.denominators) for parts in columns]
        values = []
        for rule, parts in zip(rules, columns):
            if rule.place in self._verdict.deferred:
                values.append(deferred.placeholder(rule.joint.shape(parts), rule.dtype, rule.device))
            else:
                values.append(rule.joint.join(parts))
        if learning := [i for i, rule in enumerate(rules) if rule.has_gradient]:
            connected = Divided.apply(self, [values[i] for i in learning], *site.tensors, *site.trained)
            for i, value in zip(learning, connected):
                values[i] = value
        return trees.rebuild(self._finding.template, iter(self._leaves(values)))

    def _leaves(self, values: list[Any]) -> list[Any]:
        leaves = trees.leaves_of(self._finding.template)
        for place, leaf in enumerate(leaves):
            if isinstance(leaf, torch.Tensor):  # all but the caches are replaced below
                leaves[place] = deferred.DeferredObject(partial(self._whole_leaf, place))
        for place, like in self._finding.numbers.items():
            leaves[place] = deferred.Deferred.of(like, partial(self._whole_leaf, place))
        for i, rule in enumerate(self._finding.rules):
            leaves[rule.place] = values[i]
            if rule.place in self._verdict.deferred:
                own = {rows: each.leaves[rule.place].detach() for rows, each in self._passes.items()}
                leaves[rule.place] = deferred.Deferred.of(values[i], partial(self._fetch, i, own))
        if not self.site.learns:
            self._passes.clear()
        return leaves

    def _forward(self, share: Share) -> list[Part]:
        is_own = share.is_own
        with self._timing(self._verdict.forward, share.rows) if is_own else self._repeating():
            result = self._pass(share.rows)
        if is_own:
            self._passes[share.rows] = result
        return [
            part._replace(value=None if rule.place in self._verdict.deferred else part.value.detach())
            for rule, part in zip(self._finding.rules, result.parts)
        ]

    @contextmanager
    def _timing(self, timer: Timer, rows: range) -> Iterator[None]:
        site, began = self.site, time.perf_counter_ns()
        yield
        wait_for(site.parameters[0])
        took, share = time.perf_counter_ns() - began, len(rows) / site.rows
        self._course.count(took / share, timer.lone(took, share, site.tensors[0].numel() or 1))

    def _pass(self, rows: range, detaches: bool = True) -> Pass:
        site, leaves = self.site, list[Any]()
        inputs = site.cut(rows, detaches)
        with site.own_random_numbers(f"{self.name} {rows.start}"):
            containers = trees.flatten(site.run(inputs), leaves)
        pairs = zip(trees.leaves_of(self._finding.template), leaves)
        has_other_constants = any(trees.is_plain(expected) and expected != leaf for expected, leaf in pairs)
        if containers != self._finding.containers or has_other_constants:
            raise Unfit
        parts = []
        for rule in self._finding.rules:
            value = leaves[rule.place]
            if value.requires_grad and not rule.has_gradient:
                raise Unfit
            counts = graphs.denominators(value) if rule.joint.kind is Kind.MEAN else None
            if counts is None and rule.labels is not None:
                counts = rule.labels.denominators(inputs)
            parts.append(Part(rows, tuple(value.shape), value, counts or []))
        return Pass([inputs[i] for i in site.sources], leaves, parts)

    @contextmanager
    def _repeating(self) -> Iterator[None]:
        """Prepare for a pass that one machine would not have made."""
        layers = [layer for layer in self.site.layers if is_batch_norm(layer)]
        statistics = [buffer.data for layer in layers for buffer in layer.buffers(recurse=False)]
        with ExitStack() as stack:
            stack.callback(copy_all, statistics, clone_all(statistics))
            stack.enter_context(self.site.restored())
            yield

    def _fetch(self, index: int, own: dict[range, Any]) -> Any:
        """Return the values of a deferred output."""
        rule = self._finding.rules[index]

        def compute(share: Share) -> list[Part]:
            if (value := own.get(share.rows)) is None:
                with self._repeating():
                    value = self._pass(share.rows).leaves[rule.place].detach()
            return [Part(share.rows, tuple(value.shape), value, [])]

        self._verdict.note_use()
        (parts,) = self.division.gather(f"{self.name} {index}", compute, [(rule.dtype, rule.device)])
        return rule.joint.join(parts)

    def _whole_leaf(self, place: int) -> Any:
        self._verdict.reject("the script uses a cache or a number that it returns for the whole batch")
        with self._repeating():
            return self._pass(range(self.site.rows), detaches=False).leaves[place]

    # The backward pass.

    def backward(self, rows: range, upstream: Sequence[Any], is_timed: bool = False) -> list[Any]:
        """Add the gradient of some rows to the parameters, and return those of their sources, which may be None.

        The passes of this peer's own piece are timed even without is_timed.
        """
        result = self._passes.pop(rows, None)
        is_own = result is not None
        if result is None:
            with self._repeating(), self._timing(self._verdict.forward, rows) if is_timed else nullcontext():
                result = self._pass(rows)
        with self._timing(self._verdict.backward, rows) if is_own or is_timed else nullcontext():
            if roots := self._roots(result, upstream):
                torch.autograd.backward(*zip(*roots))
        return [source.grad for source in result.sources]

    def _roots(self, result: Pass, upstream: Sequence[Any]) -> list[tuple[Any, Any]]:
        """Return the outputs of a pass that have a gradient, each with that."""
        each = zip(self._finding.rules, result.parts, self._totals)
        learning = [(rule.joint, part, total) for rule, part, total in each if rule.has_gradient]
        roots = [
            (part.value, joint.cut(gradient, part, self.site.rows, total))
            for (joint, part, total), gradient in zip(learning, upstream)
            if gradient is not None and part.value.requires_grad
        ]
        return [(value, gradient) for value, gradient in roots if gradient is not None]

    def differentiate(self, upstream: Sequence[Any]) -> list[Any]:
        """Propagate this peer's rows, and return the whole gradient of each source."""
        known, site = self._course.propagate(self, upstream), self.site

        def compute(share: Share) -> list[Part]:
            if (gradients := known.get(share.rows)) is None:
                with self._course.discarding():
                    gradients = self.backward(share.rows, upstream)
            inputs = site.cut(share.rows)
            values = [torch.zeros_like(inputs[i]) if g is None else g for i, g in zip(site.sources, gradients)]
            return [Part(share.rows, tuple(value.shape), value, []) for value in values]

        kinds = [(site.leaves[i].dtype, site.leaves[i].device) for i in site.sources]
        joints = [Joint(Kind.ROWS if site.has_rows[i] else Kind.SUM) for i in site.sources]
        try:
            columns = self.division.gather(f"{self.name} gradients", compute, kinds) if site.sources else ()
            return [joint.join(parts) for joint, parts in zip(joints, columns)]
        except Unfit:  # this raises the error of a piece, unless only another peer has had it
            return [joint.join(parts) for joint, parts in zip(joints, zip(*map(compute, self.division.shares)))]
        finally:
            self._passes.clear()

    def differentiate_whole(self, upstream: Sequence[Any]) -> list[Any]:
        """Return the gradients of the sources and of the parameters, from all rows and with their graph."""
        self._verdict.reject(SECOND_ORDER)
        site, keeps_graph = self.site, torch.is_grad_enabled()
        with self._repeating():
            own = site.with_tensors([tensor.view_as(tensor) for tensor in site.tensors])  # one may be given twice
            call = self.with_site(own)
            passes = [call._pass(rows, detaches=False) for rows in self.division.pieces_of(None)]
            roots = [root for each in passes for root in call._roots(each, upstream)]
            wanted = [*(own.leaves[i] for i in site.sources), *site.trained]
            if not roots:
                return [None] * len(wanted)
            values, gradients = zip(*roots)
            return list(torch.autograd.grad(values, wanted, gradients, create_graph=keeps_graph, allow_unused=True))

    def with_site(self, site: Site) -> Call:
        """Return a copy with other tensors as its arguments."""
        call = copy.copy(self)
        call.site = site
        return call


class Divided(torch.autograd.Function):
    """The node of a call in the script's graph. Autograd keeps the arguments, and so frees them as on one machine."""

    @staticmethod
    def forward(ctx: Any, *args: Any, **_: Any) -> Any:
        """It gets a call, a list of its outputs, the tensors among its arguments, and its trained parameters."""
        call, values = args[:2]
        arguments = call.site.tensors
        ctx.set_materialize_grads(False)
        ctx.save_for_backward(*arguments)
        ctx.call = call.with_site(call.site.with_tensors([None] * len(arguments)))
        return tuple(values)

    @staticmethod
    def backward(ctx: Any, *upstream: Any) -> Any:
        call: Call = ctx.call.with_site(ctx.call.site.with_tensors(ctx.saved_tensors))
        site = call.site
        if calls.is_plain_backward() and not torch.is_grad_enabled():
            with overhead:
                gradients = iter([*call.differentiate(upstream), *(None for _ in site.trained)])
        else:
            gradients = iter(call.differentiate_whole(upstream))
        tensors = [i for i, leaf in enumerate(site.leaves) if isinstance(leaf, torch.Tensor)]
        return None, None, *(next(gradients) if i in site.sources else None for i in tensors), *gradients
