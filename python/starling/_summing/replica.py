"""What must be equal at all peers that share batches: the model, its optimizers, and the objects that follow them."""

from __future__ import annotations

import re
import zlib
from collections.abc import Callable
from typing import Any

import torch

from .._agent.archive import map_leaves
from .._checks.watch import ModuleWatch, sampled
from .._devices.paged import settled
from .._devices.settings import assign, is_tensor
from .._devices.shards import gathered
from .._hooks.loading import accepts
from ..mesh import Mesh
from . import codes, ranks, records
from .intake import Intake
from .scales import scalers_of
from .traces import is_batch_norm

PROBED_TENSORS = 8
PROBED_VALUES = 8  # of each
MIN_TOLERANCE = 1e-4
SCHEDULED = ("lr", "initial_lr", "momentum", "betas")  # this peer's scheduler sets them as its loop skips ahead
OF_THE_DEVICE = ("params", "fused", "foreach", "capturable")
# These optimizers keep their loss with 4 bits. Muon and SGD at a high rate do not.
ADAM = re.compile(r"(Paged|Fused)?AdamW?(8bit|32bit)?")


class HalfLoaded(RuntimeError):
    """The replica has a part of another peer's state, so the script must neither train nor save it."""


class Replica:
    """The replica of one loop."""

    def __init__(self, mesh: Mesh, optimizers: Callable[[], list[Any]]) -> None:
        self._mesh = mesh
        self._all_optimizers = optimizers
        model: Any = mesh.model
        mixed = [(i, model._tensor(i)) for i, t in enumerate(model.tensors) if t.policy in ("average", "variance")]
        self._buffers = [i for i, t in mixed if not isinstance(t, torch.nn.Parameter)]
        self._copied = self._buffers + [i for i, t in enumerate(model.tensors) if t.policy == "maximum"]
        frozen = [model._tensor(i) for i, t in enumerate(model.tensors) if t.policy == "frozen"]
        self._frozen = [t for t in frozen if type(t) is torch.nn.Parameter and t.is_floating_point() and not t.is_meta]
        own = {id(p) for p in mesh.session.watch.parts()}
        trained = {id(p): p for p in self._trained()}
        self.parameters = [t for _, t in mixed if isinstance(t, torch.nn.Parameter)]
        self.parameters += [p for key, p in trained.items() if key not in own]
        self.keeps_layers = bool(trained.keys() - set(map(id, self.parameters)))
        self.counts = mesh.session.training.counts
        watch = mesh.session.watch
        layers = watch.module.modules() if isinstance(watch, ModuleWatch) else ()
        self._batch_norms = list(filter(is_batch_norm, layers))

    def buffers(self) -> list[Any]:
        """Return the buffers that peers average."""
        return [self._mesh.model.read(i) for i in self._buffers]

    def has_scaler(self) -> bool:
        """Report whether the script is known to scale its loss, so that overflows are normal."""
        return bool(scalers_of(self._mesh.session))

    def normalises_rows(self) -> bool:
        """Report whether a layer of BatchNorm is training."""
        return any(layer.training for layer in self._batch_norms)

    def has_moments(self) -> bool:
        """Report whether an optimizer has a state, which the script may have loaded from a checkpoint of its own."""
        return any(getattr(each, "state", None) for each in self._all_optimizers())

    def min_bits(self) -> int:
        """Return the narrowest code that the optimizers are known to bear."""
        are_adam = {bool(ADAM.fullmatch(type(each).__name__)) for each in self._unwrapped()}
        return codes.SQUARES if are_adam == {True} else codes.LEVELS

    def probe(self) -> dict[str, Any]:
        """Return a sample of the parameters, and the distance from another peer's that rounding explains."""
        probed = self.parameters[:: len(self.parameters) // PROBED_TENSORS | 1][:PROBED_TENSORS]
        samples = [sampled(gathered(p)) for p in probed]
        values = _on_host([s[:: len(s) // PROBED_VALUES + 1] for s in samples])
        tolerance = max(MIN_TOLERANCE, *(torch.finfo(p.dtype).eps / 2 for p in probed))
        return {"weights": values.nan_to_num(0, 0, 0).tolist(), "tolerance": tolerance}

    def sample_frozen(self, step: int) -> list[Any]:
        """Return some values of a few frozen parameters, on their devices. The steps take them in turn."""
        stride = len(self._frozen) // PROBED_TENSORS + 1
        return [sampled(p).float().nan_to_num() for p in self._frozen[step % stride :: stride]]

    def checksum(self) -> int:
        """Return a checksum of some values of every parameter, and of the optimizers' tensors."""
        samples = [sampled(gathered(settled(t))).clone() for t in self.parameters + self._moments()]
        return zlib.crc32(_on_host(samples).numpy().tobytes())

    def state(self) -> dict[str, Any]:
        """Return what another peer needs to continue from here."""
        return {
            "tensors": self.tensors(),
            "optimizers": [(self._kind(each), self._optimizer_state(each)) for each in self._optimizers()],
            "parts": {name: part.state_dict() for name, part in self._followers().items()},
        }

    def load(self, state: Any, intake: Intake) -> None:
        """Take a decoded result of state, into the existing tensors. This is a collective.

        A ValueError leaves a usable replica. That is unchanged, unless the error names one of its parts.
        """
        optimizers, followers = self._optimizers(), self._followers()
        with ranks.together():
            saved = self._place(state, optimizers, intake)
            theirs = {name: part for name, part in state["parts"].items() if name in followers}
            parts = {name: intake.place(part, followers[name].state_dict()) for name, part in theirs.items()}
        with intake.lending():
            self._rehearse(optimizers, saved)
            try:
                self._mesh.session.forget_copies()
                intake.write()
                self._load_optimizers(optimizers, saved)
            except Exception as error:
                raise HalfLoaded(f"the state of another peer has failed to load half-way: {error}") from error
            with ranks.together():
                _load_parts(followers, parts)

    def _place(self, state: Any, optimizers: list[Any], intake: Intake) -> list[Any]:
        """Find the places of the model's tensors, and return the optimizers' states with theirs."""
        tensors = self.tensors()
        if [getattr(t, "shape", None) for t in state["tensors"]] != [t.shape for t in tensors]:
            raise ValueError("it has other tensors")
        if [kind for kind, _ in state["optimizers"]] != [self._kind(each) for each in optimizers]:
            raise ValueError("it has another optimizer")
        for own, slot in zip(tensors, state["tensors"]):
            intake.into(own, slot)
        pairs = zip(optimizers, state["optimizers"])
        return [self._place_optimizer(optimizer, theirs, intake) for optimizer, (_, theirs) in pairs]

    def _rehearse(self, optimizers: list[Any], saved: list[Any]) -> None:
        """Load the states before their places are filled, while an optimizer that refuses one can still go back."""
        before = [_detached(self._own_state(each)) for each in optimizers]
        try:
            with ranks.together():
                self._load_optimizers(optimizers, saved)
        except ValueError:
            self._load_optimizers(optimizers, before)
            raise

    def _load_optimizers(self, optimizers: list[Any], states: list[Any]) -> None:
        for optimizer, state in zip(optimizers, states):
            self._load_optimizer(optimizer, _detached(state))

    def tensors(self) -> list[Any]:
        """Return the parameters and the buffers that are a part of the state."""
        return [*(p.data for p in self.parameters), *map(self._mesh.model.read, self._copied)]

    # The replicas of the module sharded override these.

    def _trained(self) -> list[Any]:
        return [p for each in self._all_optimizers() for p in parameters_of(each) if p.requires_grad]

    def _moments(self) -> list[Any]:
        states = [getattr(each, "state", {}).get(p, {}) for each in self._optimizers() for p in parameters_of(each)]
        return [t for state in states for t in state.values() if type(t) is torch.Tensor and not t.is_sparse]

    def _kind(self, optimizer: Any) -> str:
        return f"{type(optimizer).__name__} {[len(group['params']) for group in optimizer.param_groups]}"

    def _optimizer_state(self, optimizer: Any) -> Any:
        return optimizer.state_dict()

    def _own_state(self, optimizer: Any) -> Any:
        """Return what this rank has of that, in the form that _load_optimizer takes."""
        return optimizer.state_dict()

    def _place_optimizer(self, optimizer: Any, theirs: Any, intake: Intake) -> Any:
        return place_state(optimizer, theirs, intake)

    def _load_optimizer(self, optimizer: Any, saved: Any) -> None:
        """Load a state. The groups are a part of it, because Prodigy and Schedule-Free keep their sums there."""
        for own, theirs in zip(optimizer.state_dict()["param_groups"], saved["param_groups"]):
            kept = OF_THE_DEVICE + SCHEDULED if "initial_lr" in own else OF_THE_DEVICE
            theirs.update({key: own[key] for key in kept if key in own})
        before = list(optimizer.param_groups)
        moves = accepts(optimizer.load_state_dict, "move_to_device")  # bitsandbytes, also what is paged
        optimizer.load_state_dict(saved, **({"move_to_device": False} if moves else {}))
        for old, group in zip(before, optimizer.param_groups):
            for key in [key for key in old if is_tensor(old[key]) and key in group]:  # it must stay on its device
                loaded, group[key] = group[key], old[key]
                assign(group, key, loaded)

    def _optimizers(self) -> list[Any]:
        """Return the optimizers, each once, and in the same order at all peers."""
        places = {id(p): i for i, p in enumerate(self.parameters)}
        distinct = {id(each): each for each in self._unwrapped()}.values()

        def place(optimizer: Any) -> tuple[list[int], str]:
            return [places.get(id(p), -1) for p in parameters_of(optimizer)], self._kind(optimizer)

        return sorted(distinct, key=place)

    def _unwrapped(self) -> list[Any]:
        """Return the optimizers without accelerate's wrappers."""
        return [each.optimizer if hasattr(each, "accelerator_state") else each for each in self._all_optimizers()]

    def _followers(self) -> dict[str, Any]:
        """Return the other objects whose state travels."""
        followers = self._mesh.session.training.followers()
        return {name: part for name, part in followers.items() if records.may_travel(name, part, self.parameters)}


def place_state(optimizer: Any, theirs: dict[str, Any], intake: Intake) -> dict[str, Any]:
    """Return the state_dict of an optimizer, with its own moments as the places of another's."""
    own, parameters = optimizer.state_dict(), dict(enumerate(parameters_of(optimizer)))
    placed = {}
    for key, value in theirs.items():
        if key == "param_groups":  # _load_optimizer keeps some of its own
            placed[key] = intake.place(value, None)
        elif key == "state":
            placed[key] = {i: intake.place(value[i], own[key].get(i), parameters.get(i)) for i in value}
        else:
            placed[key] = intake.place(value, own.get(key), parameters[0])
    return placed


def _load_parts(parts: dict[str, Any], states: dict[str, Any]) -> None:
    """Load all states, even if a part refuses its own."""
    refusals = []
    for name in filter(states.__contains__, parts):
        try:
            parts[name].load_state_dict(states[name])
        except Exception as error:  # noqa: BLE001 (each part has its own)
            refusals.append(f'its part "{name}" does not fit ({type(error).__name__}: {error})')
    if refusals:
        raise ValueError(refusals[0])


def _detached(state: Any) -> Any:
    """Copy the containers and the scalars of a state, which a loader may change."""
    return map_leaves(lambda leaf: leaf.clone() if isinstance(leaf, torch.Tensor) and not leaf.dim() else leaf, state)


def parameters_of(optimizer: Any) -> list[Any]:
    """Return the parameters of all groups, as a state numbers them."""
    return [p for group in optimizer.param_groups for p in group["params"]]


def _on_host(samples: list[Any]) -> Any:
    return torch.cat([s.to(samples[0].device, torch.float32) for s in samples]).cpu()
