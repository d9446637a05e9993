"""Train a model on many machines without a server: the Python side of Starling.

PyTorch: optimizer = starling.wrap(optimizer, model), and the loop stays as it is. For everything else: session.
To finish sooner on several machines, loop over steps or epochs instead of range.
"""

from __future__ import annotations

from collections.abc import Mapping
from importlib import import_module
from typing import TYPE_CHECKING, Any

from . import _aliases
from ._agent.board import speaks
from ._agent.facts import encode as _encode_facts
from ._agent.installation import VERSION as _VERSION
from ._clock.kinds import allow_gain
from ._loops.inner import accumulate
from ._loops.inner import enumerate as enumerate  # not in __all__, where it would hide the built-in
from ._loops.ranges import epochs, steps
from ._session.own_agent import Run, start
from ._session.stopping import Stopped
from .link import Refused
from .mesh import Data, Mesh
from .model import Arrays, Model, Tensor
from .model import count_samples as _count_samples
from .sampler import DistributedSampler

if TYPE_CHECKING:
    from ._data.sharding import shard
    from .pytorch import wrap

__version__ = _VERSION
__all__ = [
    "Arrays",
    "Data",
    "DistributedSampler",
    "Mesh",
    "Model",
    "Refused",
    "Run",
    "Stopped",
    "Tensor",
    "accumulate",
    "allow_gain",
    "epochs",
    "session",
    "shard",
    "speaks",
    "start",
    "steps",
    "wrap",
]

_aliases.install()


def session(
    model: Any,
    *,
    policies: Mapping[str, str] | None = None,
    facts: Mapping[str, Any] | None = None,
    samples: int | None = None,
    parameters: str = "",
    socket: str = "",
) -> Mesh:
    """Join a mesh with a PyTorch module, a dict of NumPy arrays or any Model; call step after optimizer steps.

    with starling.session(model) as mesh:
        for batch in data:
            ...
            mesh.step(loss)

    policies, facts and samples are as for wrap.
    """
    if isinstance(model, dict):
        model = Arrays(model, policies)
    if isinstance(model, Model):
        if facts:
            model.facts = _encode_facts(facts, model.facts)
        model.samples = _count_samples(samples) or model.samples
        return Mesh(model, parameters, socket).open()
    if hasattr(model, "train_step") and not hasattr(model, "named_modules"):
        raise TypeError("this is a Keras model: pass callbacks=[starling.keras.MeshCallback()] to its method fit")
    from .pytorch import join

    return join(model, policies, facts, parameters, socket, samples=samples)


def __getattr__(name: str) -> Any:
    """Import PyTorch only where it is used."""
    if name in _aliases.ALIASES:
        return import_module(f"{__name__}.{name}")
    if name == "shard":
        from ._data.sharding import shard

        return shard
    if name != "wrap":
        raise AttributeError(f"module starling has no attribute {name}")
    from .pytorch import wrap

    return wrap
