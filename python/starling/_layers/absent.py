"""A tensor that claims to be on a device, and has its values in a source.

Every operation of PyTorch gets the right values, wherever it runs, so nothing depends on the code of a layer. Views and
casts stay absent. Autograd therefore saves no weight, and a backward pass reads it again.
"""

from __future__ import annotations

import copy
import functools
from collections.abc import Callable, Iterator
from typing import Any

import torch

from ..link import Refused
from . import store
from .copies import HOST, Recipe, indexed
from .window import Layer, window

_TORCH: Any = torch  # the stubs of old versions lack what this module needs
aten = _TORCH.ops.aten
View = Callable[[torch.Tensor], torch.Tensor]


class Cell:
    """Takes the place of a storage: all views of a tensor have the same one."""

    def __init__(self, recipe: Recipe, layer: Layer | None = None) -> None:
        self.recipe = recipe
        self.layer = layer  # None while it is no weight of one
        self._mapped: tuple[Recipe, torch.Tensor] | None = None

    def fetch(self) -> torch.Tensor:
        """Return the values for one kernel."""
        return window.fetch(self.layer, self.recipe) if self.layer else self.recipe.read()

    def replace(self, values: torch.Tensor) -> None:
        """Store other values."""
        self.recipe = Recipe(store.spill(values), values.device)

    def mapped(self) -> torch.Tensor:
        """Return the values on the host, in pages that the system can drop. They last until the next write."""
        if self.recipe.casts:
            self.recipe = Recipe(store.spill(self.recipe._replace(device=HOST).read()), self.recipe.device)
        if self._mapped is None or self._mapped[0] != self.recipe:
            self._mapped = self.recipe, self.recipe.source.mapped()
        return self._mapped[1]


class Absent(torch.Tensor):
    """A view of a cell."""

    _cell: Cell
    _views: tuple[View, ...]

    __torch_function__ = torch._C._disabled_torch_function_impl

    @classmethod
    def __torch_dispatch__(cls, op: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        return _uncompiled()(op, args, kwargs or {})

    @property
    def data(self) -> torch.Tensor:
        return _make(self._cell, self._views, self)

    @data.setter
    def data(self, value: torch.Tensor) -> None:
        if not isinstance(value, Absent) or value._views:
            value = of(Recipe(store.spill(resolved(value)), value.device))
        value._cell.layer = self._cell.layer
        torch.Tensor.data.__set__(self, value)  # type: ignore[attr-defined]
        self._cell = value._cell
        self._views = ()

    def set_(self, source: torch.Tensor) -> Absent:  # type: ignore[override]
        """A parametrisation does this, and peft adapts the experts of a mixture with one."""
        self.data = source
        return self

    # These methods reach the memory of a tensor without an operation. Files are written through them.

    def untyped_storage(self) -> Any:
        return _TORCH.Tensor.untyped_storage(self._cell.mapped())

    def data_ptr(self) -> int:
        if self.device != HOST:
            cause = "a kernel from outside PyTorch wants the address of a weight that is not on the device"
            raise store.Failures.of(cause, "train without that kernel")
        return self._on_host().data_ptr()

    def numpy(self, *, force: bool = False) -> Any:
        return resolved(self).numpy(force=force)

    def tolist(self) -> Any:
        return resolved(self).tolist()

    def __repr__(self, **_: Any) -> str:  # type: ignore[override]
        return repr(resolved(self))

    def __reduce_ex__(self, protocol: Any) -> Any:
        ordinary: Any = self._ordinary(self._on_host())
        return ordinary.__reduce_ex__(protocol)

    def __deepcopy__(self, memo: dict[int, Any]) -> torch.Tensor:
        """A copy of a whole layer is absent too. One of a part is resident, because peft makes those to train them."""
        layer = self._cell.layer
        if layer and id(layer.module()) in memo:
            twin = self._like(in_layer(self, layer))
        else:
            twin = self._ordinary(resident(self))
        memo[id(self)] = twin
        vars(twin).update(copy.deepcopy(attributes(self), memo))
        return twin

    def _on_host(self) -> torch.Tensor:
        return _viewed(self, self._cell.mapped())

    def _like(self, values: Absent) -> torch.Tensor:
        """Return a tensor of this class with other values. A parameter overrides this and the next method."""
        return values

    def _ordinary(self, values: torch.Tensor) -> torch.Tensor:
        return values


def attributes(t: torch.Tensor) -> dict[str, Any]:
    """Return what libraries have attached to a tensor."""
    return {name: value for name, value in vars(t).items() if name not in ("_cell", "_views")}


def of(recipe: Recipe, layer: Layer | None = None) -> Absent:
    """Return a new tensor."""
    return _make(Cell(recipe, layer), (), torch.empty(recipe.source.shape, dtype=recipe.dtype, device="meta"))


def in_layer(t: Absent, layer: Layer | None) -> Absent:
    """Return a copy that is read with a layer."""
    return _make(Cell(t._cell.recipe, layer), t._views, t)


def layer_of(t: Absent) -> Layer | None:
    """Return the layer with which a tensor is read."""
    return t._cell.layer


def as_class(t: Absent, cls: type[Absent]) -> Absent:
    """Return the same values in a subclass."""
    return _make(t._cell, t._views, t, cls)


def resolved(t: Any) -> Any:
    """Return an ordinary tensor with the values of an absent one, for reading. Return anything else as it is."""
    return _viewed(t, t._cell.fetch()) if isinstance(t, Absent) else t


def resident(t: Any) -> Any:
    """Do the same for a caller that keeps or changes the values."""
    return _viewed(t, t._cell.recipe.read()) if isinstance(t, Absent) else t


def address(t: torch.Tensor) -> object:
    """Return what changes when a tensor gets other memory."""
    return t._cell if isinstance(t, Absent) else t.data_ptr()


def _make(cell: Cell, views: tuple[View, ...], like: torch.Tensor, cls: type[Absent] = Absent) -> Absent:
    geometry = {"strides": like.stride(), "storage_offset": like.storage_offset(), "dtype": like.dtype}
    with _TORCH.inference_mode(False):  # a view shares the version counter of its base
        t: Absent = _TORCH.Tensor._make_wrapper_subclass(cls, like.shape, device=cell.recipe.device, **geometry)
    t._cell = cell
    t._views = views
    return t


def _viewed(t: Absent, base: torch.Tensor) -> torch.Tensor:
    for view in t._views:
        base = view(base)
    return base


@functools.cache
def _uncompiled() -> Callable[..., Any]:
    return _TORCH.compiler.disable(_run)  # type: ignore[no-any-return]


def _run(op: Any, args: Any, options: dict[str, Any]) -> Any:
    if op is aten._has_compatible_shallow_copy_type.default:  # Module.to asks, which must not read the weight
        return True
    is_on_absent = bool(args) and isinstance(args[0], Absent)
    if is_on_absent and op.is_view:
        return _view(op, args, options)
    if is_on_absent and op is aten._to_copy.default and (cast := _cast(args[0], **options)) is not None:
        return cast
    if op._schema.is_mutable and (written := {t._cell for t in _written(op, args, options)}):
        return _write(op, args, options, written)
    return _call(op, args, options, resolved)


def _call(op: Any, args: Any, options: dict[str, Any], lower: Callable[[Any], Any]) -> Any:
    return op(*_map(lower, args), **{name: _map(lower, value) for name, value in options.items()})


def _map(function: Callable[[Any], Any], value: Any) -> Any:
    return [_map(function, each) for each in value] if type(value) in (list, tuple) else function(value)


def _view(op: Any, args: Any, options: dict[str, Any]) -> Any:
    t, *rest = args
    if op in (aten.detach.default, aten.alias.default):
        return t.data
    if (result := op.decompose(*args, **options)) is not NotImplemented:  # in inference mode, to and reshape come here
        return result

    def view(base: torch.Tensor) -> Any:
        return op(base, *rest, **options)

    def part(index: int, base: torch.Tensor) -> Any:
        return view(base)[index]

    recipe = t._cell.recipe
    likes = view(_viewed(t, torch.empty(recipe.source.shape, dtype=recipe.dtype, device="meta")))
    if isinstance(likes, torch.Tensor):
        return _make(t._cell, (*t._views, view), likes)
    return [_make(t._cell, (*t._views, functools.partial(part, i)), like) for i, like in enumerate(likes)]


def _cast(t: Absent, dtype: Any = None, device: Any = None, **options: Any) -> Absent | None:
    """Return an absent copy, or None for a kind that a script is likely to compute with, such as dequantised values."""
    dtype = dtype or t.dtype
    device = indexed(device) if device else t.device
    keeps_kind = dtype == t.dtype or dtype.is_floating_point and t.is_floating_point()
    keeps_layout = options.get("memory_format") in (None, torch.preserve_format) and not options.get("pin_memory")
    if t._views or device.type == "meta" or not keeps_kind or not keeps_layout:
        return None
    return of(t._cell.recipe.to(device, dtype), t._cell.layer)


def _written(op: Any, args: Any, options: dict[str, Any]) -> Iterator[Absent]:
    for place, argument in enumerate(op._schema.arguments):
        if argument.alias_info is not None and argument.alias_info.is_write:
            value = args[place] if place < len(args) else options.get(argument.name)
            yield from (t for t in (value if isinstance(value, (list, tuple)) else [value]) if isinstance(t, Absent))


def _write(op: Any, args: Any, options: dict[str, Any], cells: set[Cell]) -> Any:
    if _TORCH.Tag.inplace_view in op.tags:
        raise Refused("model", f"{op} changes the shape of a weight that is not on the device: assign a new weight")
    bases = {cell: cell.recipe.read() for cell in cells}
    originals: dict[int, tuple[torch.Tensor, Absent]] = {}

    def lower(t: Any) -> Any:
        if not isinstance(t, Absent) or t._cell not in bases:
            return resolved(t)
        view = _viewed(t, bases[t._cell])
        originals[id(view)] = view, t
        return view

    result = _call(op, args, options, lower)
    for cell, base in bases.items():
        cell.replace(base)
    lifted = _map(lambda t: originals[id(t)][1] if id(t) in originals else t, result)
    return tuple(lifted) if isinstance(result, tuple) else lifted
