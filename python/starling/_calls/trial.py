"""Finds out whether the rows of a call are independent, and how its outputs follow from those of its pieces."""

from __future__ import annotations

from collections.abc import Hashable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any, NamedTuple

import torch

from .._hooks import calls, gradients
from .._summing import sketch
from .._summing.comparison import DROPOUTS
from .._summing.traces import Snapshot, is_batch_norm, tolerance_of, without_dropout
from . import graphs, trees
from .joints import Joint, Kind, Part, Unfit
from .site import Site

ROWS = 5  # of a trial; its pieces are unequal, so that a mean of their means would show
RELATED = "its rows depend on each other, or on random numbers other than dropout"
ATTENTIONS_RATE = 4  # the place of dropout_p among the arguments of scaled_dot_product_attention


class Failed(Exception):
    """The call must stay whole. The text completes "because"."""


class Inconclusive(Failed):
    """Other rows may show that the call can be divided."""


class UnknownNumber(Failed):
    """An output is a scalar that does not follow from those of the pieces."""


class Rule(NamedTuple):
    """What a trial has found out about one tensor of the output."""

    place: int  # among the leaves
    joint: Joint
    dtype: Any
    device: Any
    has_gradient: bool
    labels: graphs.Labels | None  # of a mean


class Finding(NamedTuple):
    """The result of a successful trial."""

    template: Any  # of the output
    containers: Hashable  # likewise
    rules: list[Rule]
    numbers: dict[int, Any]  # by their places, like the scalars that no rule covers; only without gradients
    activations: int  # the bytes of all layers' outputs for one row


class _NoDropout(calls.FunctionMode):
    """A model may pass its rate to a function, and not store it in a layer."""

    def __torch_function__(self, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        name, kwargs = getattr(func, "__name__", ""), kwargs or {}
        if name in DROPOUTS:
            return args[0] if args else kwargs["input"]
        if name == "scaled_dot_product_attention" and len(args) > ATTENTIONS_RATE:
            args = (*args[:ATTENTIONS_RATE], 0.0, *args[ATTENTIONS_RATE + 1 :])
        elif name == "scaled_dot_product_attention":
            kwargs = {**kwargs, "dropout_p": 0.0}
        return func(*args, **kwargs)


@contextmanager
def steady(site: Site) -> Iterator[None]:
    """Let a module run without dropout, and with the running statistics of BatchNorm."""
    with ExitStack() as stack:
        stack.enter_context(site.own_random_numbers(None))
        stack.enter_context(without_dropout(site.module))
        for layer in site.layers:
            if is_batch_norm(layer) and layer.training:
                stack.callback(setattr, layer, "training", True)
                layer.training = False
        yield


def run_steadily(site: Site, leaves: list[Any]) -> Any:
    """Return the output of a call inside steady."""
    with calls.eagerly(), _NoDropout():
        return site.run(leaves)


def score(tensors: list[Any]) -> Any:
    """Return a number that depends on each value of some tensors, in a way that is the same at all peers."""
    total = torch.zeros((), device=tensors[0].device)
    for tensor in tensors:
        direction = torch.arange(1, tensor.numel() + 1, device=tensor.device).remainder(8191).float().sin()
        total = total + (tensor.float().flatten() * direction).nan_to_num(0, 0, 0).sum().to(total.device)
    return total


def conduct(site: Site, of_all: list[Any] | None = None) -> Finding:
    """Run the first rows of a call together and in two pieces, and undo what that has changed.

    of_all has the leaves of the output for all rows, unless dropout or BatchNorm have changed that.
    """
    with gradients.unwatched(), steady(site):
        snapshot = Snapshot(site.module)
        try:
            return _compare(site, of_all)
        except Failed:
            raise
        except Unfit:
            raise Failed(RELATED) from None
        except Exception as error:  # noqa: BLE001 (a model can fail in any way)
            cause = str(error).partition("\n")[0][:100]
            raise Failed(f"it fails on a part of its rows ({type(error).__name__}: {cause})") from None
        finally:
            snapshot.restore()


def _compare(site: Site, of_all: list[Any] | None) -> Finding:
    count = min(site.rows, ROWS)
    inputs, sizes = site.cut(range(count)), list[int]()
    with torch.nn.modules.module.register_module_forward_hook(lambda _, __, output: sizes.append(bytes_of(output))):
        output = run_steadily(site, inputs)
    whole: list[Any] = []
    containers = trees.flatten(output, whole)
    tensors = [leaf for leaf in whole if isinstance(leaf, torch.Tensor)]
    _check_leaves(whole)
    sources = [*site.trained, *(inputs[i] for i in site.sources)]
    _check_graph(tensors, sources)
    expected = _gradient(tensors, sources)

    same_inputs = site.with_tensors([leaf for leaf in inputs if isinstance(leaf, torch.Tensor)])
    cuts, pieces = (range((count - 1) // 2 or 1), range((count - 1) // 2 or 1, count)), []
    for rows in cuts:
        pieces.append(list[Any]())
        last_inputs = same_inputs.cut(rows, detaches=False)
        if trees.flatten(run_steadily(site, last_inputs), pieces[-1]) != containers:
            raise Unfit
    tolerance = tolerance_of([*tensors, *site.parameters[:1]], site.is_autocast)
    rules, joined, numbers = [], [], {}
    for place, leaf in enumerate(whole):
        if isinstance(leaf, torch.Tensor):
            try:
                joint, value = _find_joint(leaf, [(rows, each[place]) for rows, each in zip(cuts, pieces)], tolerance)
            except UnknownNumber:
                if site.learns:
                    raise
                numbers[place] = leaf.new_empty(leaf.shape)
                continue
            labels = graphs.labels_of(pieces[-1][place], last_inputs) if joint.kind is Kind.MEAN else None
            rules.append(Rule(place, joint, leaf.dtype, leaf.device, leaf.requires_grad, labels))
            joined.append(value)
            if of_all is not None and joint.kind is Kind.ROWS:
                _check_start(of_all[place], leaf, joint.dim, tolerance)
        elif trees.is_plain(leaf) and any(each[place] != leaf for each in pieces):
            raise Failed("it returns a number or a list that depends on its rows")
    if expected is not None and _differs(_gradient(joined, sources), expected, tolerance):
        raise Failed("the gradient of a row depends on the other rows")
    template = trees.rebuild(output, (leaf if trees.is_plain(leaf) else torch.empty(0) for leaf in whole))
    return Finding(template, containers, rules, numbers, sum(sizes) // count)


def is_cache(leaf: Any) -> bool:
    """Report whether an output is a cache of keys and values, which a model of transformers returns unasked."""
    return any(kind.__name__ == "Cache" and kind.__module__.startswith("transformers.") for kind in type(leaf).__mro__)


def bytes_of(value: Any) -> int:
    """Return the size of the tensors in a value."""
    return sum(t.numel() * t.element_size() for t in trees.leaves_of(value) if isinstance(t, torch.Tensor))


def _check_leaves(leaves: list[Any]) -> None:
    for leaf in leaves:
        if not (trees.is_dense(leaf) or trees.is_plain(leaf) or is_cache(leaf)):
            raise Failed(f"it returns an object of the class {type(leaf).__name__}")
    if not any(map(trees.is_dense, leaves)):
        raise Failed("it returns no tensor")


def _check_graph(tensors: list[Any], sources: list[Any]) -> None:
    """A backward pass from a piece must end at the module's parameters and arguments."""
    known = set(map(id, sources))
    for node in graphs.nodes_of(tensors):
        is_leaf = type(node).__name__ == "AccumulateGrad"
        if is_leaf and id(node.variable) not in known or type(node).__name__ == "DividedBackward":
            raise Failed("it uses a trained tensor that is neither its parameter nor its argument")


def _check_start(of_all: Any, of_first: Any, dim: int, tolerance: float) -> None:
    """A model may relate its rows only if it has many. One that drops padding may give the first rows another shape."""
    start = of_all.narrow(dim, 0, of_first.shape[dim])
    if start.shape == of_first.shape and _differs(_sample(of_first), _sample(start), tolerance):
        raise Unfit


def _gradient(tensors: list[Any], sources: list[Any]) -> Any:
    """Return a sample of the gradient of a score, or None if there is none."""
    learning = [t for t in tensors if t.requires_grad]
    if not learning:
        return None
    for source in sources:
        source.grad = None
    score(learning).backward()
    return sketch.gradients(sources)


def _find_joint(whole: Any, pieces: list[tuple[range, Any]], tolerance: float) -> tuple[Joint, Any]:
    """Return the joint under which some pieces give a tensor, and its result."""
    parts = [Part(rows, tuple(t.shape), t, [] if t.dim() else graphs.denominators(t) or []) for rows, t in pieces]
    dims = [dim for dim, sizes in enumerate(zip(whole.shape, parts[0].shape)) if sizes[0] != sizes[1]]
    joints = [Joint(Kind.ROWS, dims[0])] if dims else [Joint(Kind.SAME)]
    if whole.numel() == 1 and not dims:
        if whole.requires_grad and not all(part.value.isfinite() and part.value != 0 for part in parts):
            raise Inconclusive("its loss is 0 or not finite for some rows")
        joints = [Joint(Kind.MEAN), Joint(Kind.SUM), Joint(Kind.SAME)]
    for joint in joints:
        try:
            value = joint.join(parts)
        except Unfit:
            continue
        if value.shape == whole.shape and not _differs(_sample(value), _sample(whole), tolerance):
            return joint, value
    if whole.numel() == 1 and not parts[0].denominators:
        raise UnknownNumber("it returns a number that is not known to be a sum or a mean over its rows")
    raise Unfit


def _sample(tensor: Any) -> Any:
    values = torch.view_as_real(tensor) if tensor.is_complex() else tensor
    return sketch.sample([values.float().nan_to_num(0, 0, 0)], [values])


def _differs(values: Any, reference: Any, tolerance: float) -> bool:
    return values is None or not sketch.length(values - reference) <= tolerance * sketch.length(reference)
