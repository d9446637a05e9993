"""PyTorch models and optimizers in a mesh."""

from __future__ import annotations

import io
import logging
import pickle
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, TypeVar

import torch
from torch import nn

from ._agent import facts as words
from ._agent.access import Access
from ._agent.spans import Span
from ._agent.stream import Stream
from ._data import loaders
from ._devices import streams
from ._devices.transfers import Transfers, is_queued
from ._layers import joining
from ._layers.absent import Absent
from ._torch import (
    advice,
    averages,
    base,
    buffers,
    elements,
    invariants,
    meaning,
    names,
    offloaded,
    optimizers,
    pretrained,
    ranks,
    sketches,
)
from ._torch.names import entry
from ._torch.policies import BASE, IGNORE, Rules, averaging, defies_averaging, is_keras_state, is_plain, is_statistic
from ._torch.structure import Structure, attributes
from .link import Link, Refused
from .mesh import Mesh
from .model import COPY, DTYPES, Model, Tensor, check_policies, count_samples

log = logging.getLogger("starling")
OLD_AGENT = "this agent is too old to identify a frozen base by its hash"
MAX_APART = 1 << 18  # bytes of a tensor that stays outside the shared memory, and is therefore copied in each turn
Optimizer = TypeVar("Optimizer", bound=torch.optim.Optimizer)


def wrap(
    optimizer: Optimizer,
    model: nn.Module,
    *,
    policies: Mapping[str, str] | None = None,
    facts: Mapping[str, Any] | None = None,
    samples: int | None = None,
    parameters: str = "",
    socket: str = "",
) -> Optimizer:
    """Join a mesh: from now on optimizer.step also mixes the model with those of other peers.

    Returns the same optimizer, with the Mesh as optimizer.mesh. Move the model to its device before. Random numbers are
    this peer's own from the first step on. policies maps patterns of names to average, variance (never negative),
    maximum (counters), keep (stays at this peer), copy (a joining peer takes it, and then keeps its own), frozen
    (starts the same at all peers), base (frozen, and in no checkpoint) or ignore (neither compared nor saved).

    facts names what gives the parameters their meaning, as in facts={"labels": ["cat", "dog"]}. Peers whose facts
    differ refuse each other.

    samples is the size of this peer's own training set. If all peers give it, every sample counts equally.
    """
    optimizers.check(optimizer, model)
    mesh = join(model, policies, facts, parameters, socket, samples=samples, optimizer=optimizer)
    optimizers.bind(optimizer, mesh)
    return optimizer


def join(
    module: nn.Module,
    policies: Mapping[str, str] | None,
    facts: Mapping[str, Any] | None,
    parameters: str,
    socket: str,
    *,
    samples: int | None = None,
    **state: Any,
) -> Mesh:
    """Open a mesh that saves the given state. A run whose tensors have the names of wrappers keeps those names."""

    def attempt(wrapped: bool) -> Mesh:
        model = Module(module, policies, facts, wrapped_names=wrapped)
        model.samples = count_samples(samples)
        mesh = mesh_of(model, parameters, socket)
        mesh.state.add(**state)
        return open_apart(mesh)

    wrapped = names.need_wrappers(module, policies)
    try:
        return attempt(wrapped)
    except Refused as error:
        if wrapped or error.code != "model" or not re.search(r'[".]module\.', str(error)) or not names.differ(module):
            raise
    return attempt(True)


def open_apart(mesh: Mesh) -> Mesh:
    """Attach, and give this peer random numbers of its own, and new ones after a restart.

    Scripts set a seed, and peers that draw the same batches in the same order learn nothing from one another.
    """
    try:
        mesh.open()
    except Refused as error:
        missing = re.search(r'"([^"]+)" is \[[\d, ]*\] \w+ in the run and missing', str(error))
        if missing and missing[1] in getattr(mesh.model, "_versions", ()):
            raise Refused("model", f"{OLD_AGENT}: upgrade starling, which then resumes this run") from None
        raise
    if hasattr(torch, "compiler"):  # a compiled function may have the loop's steps
        mesh.__dict__["step"] = torch.compiler.disable(mesh.step)
    loaders.separate(mesh)
    mesh.session.steps_read = False  # joining has read it
    return mesh


def leave(mesh: Mesh) -> None:
    """Say goodbye at the end of a script."""
    optimizers.leave(mesh)


def mesh_of(model: Module, parameters: str = "", socket: str = "") -> Mesh:
    """Return the mesh of a process, which may be one of a group."""
    return ranks.mesh_of(model, parameters, socket)


class Pickler(pickle.Pickler):
    """Writes tensors as their type, shape and bytes. What torch.save writes is read by running it."""

    def reducer_override(self, value: Any) -> Any:
        """Say how a tensor is made again."""
        if not isinstance(value, torch.Tensor):
            return NotImplemented
        flat = value.detach().cpu().reshape(-1)
        memory = flat.view(torch.uint8).numpy().tobytes() if len(flat) else b""
        return tensor_from, (str(value.dtype), tuple(value.shape), memory)


def tensor_from(dtype: str, shape: Sequence[int], memory: bytes) -> torch.Tensor:
    """Make the tensor again that a Pickler has written."""
    kind = getattr(torch, dtype.partition(".")[2])
    if not memory:
        return torch.empty(shape, dtype=kind)
    return torch.frombuffer(bytearray(memory), dtype=kind).reshape(shape)


class Module(Model):
    """The parameters and buffers of a module, as its state_dict has them.

    Trained parameters and buffers with fractions, such as running means, are averaged between peers; counters of
    batches go to the largest; frozen parameters, masks and other buffers go only to joining peers, and queues stay
    here. The frozen base of an adapter is not among the tensors: the agent receives only its hashes.
    """

    supports_spans = True

    def __init__(
        self,
        module: nn.Module,
        policies: Mapping[str, str] | None = None,
        facts: Mapping[str, Any] | None = None,
        *,
        wrapped_names: bool = False,
    ) -> None:
        ranks.check(module)
        joining.prepare(module)
        self.tensors = []
        self._module = module
        unwrap = names.as_released if wrapped_names else names.unwrapped
        self._named = module = unwrap(module)  # whose names the agent is told
        self._offloaded = offloaded.loaders(module)
        self._structure = Structure(self._module, unwrap, self._offloaded)
        self._loaders: dict[int, Callable[[], Any]] = {}  # of those, by the id of the tensor in the base
        self._owners: list[tuple[nn.Module, str]] = []
        self._frozen: dict[str, torch.Tensor] = {}
        self._last: list[torch.Tensor] = []
        self._pretrained = pretrained.Pretrained(module)
        self._inferred: list[str] = []
        self._ignored: list[str] = []
        self._copies: list[str] = []
        self._withholds = False  # a buffer is kept that earlier versions averaged
        self._facts = facts
        words.encode(facts)  # also without an agent, report a mistake
        self._versions: dict[str, int] = {}  # of the base; PyTorch counts changes in place
        self._description: dict[str, Any] | None = None
        self.base: dict[str, torch.Tensor] = {}  # includes the declared frozen tensors, which fixes their order
        rules, found = Rules(module, policies, self._pretrained.adapter_ids()), []
        for name, owner, key in attributes(module):
            t = getattr(owner, key)
            policy = self._policy(rules, name, owner, key)
            found.append(Tensor(name, tuple(t.shape), DTYPES.get(_short(t.dtype), ""), policy))
            self._add(found[-1], owner, key)
        listed = {t.name for t in found}
        others = dict.fromkeys(name for name, *_ in (*buffers.slots(module), *sketches.candidates(module)))
        check_policies(policies, found + [Tensor(name, (), "", "") for name in others if name not in listed])
        self._meter = joining.join(module, [self._frozen[name] for name in (*self._versions, *self._ignored)])
        if not self._versions:
            self.base = {}
        tensors = [self._tensor(i) for i in range(len(self.tensors))]
        self._transfers = Transfers(t.device for t in tensors)
        self.transfers = self._transfers if any(map(is_queued, tensors)) else None
        self._watch_buffers(rules, listed - {t.name for t in self.tensors})
        # The shared memory is row-major, so it cannot hold weights in a layout such as channels_last.
        strided = sum(t.numel() * t.element_size() for t in tensors if t.requires_grad and not t.is_contiguous())
        fit = strided <= MAX_APART and all(t.device.type == "cpu" for t in tensors)
        self.parameters = "shared" if fit else "copied"

    def __str__(self) -> str:
        return f"torch {torch.__version__}"

    def _policy(self, rules: Rules, name: str, owner: nn.Module, key: str) -> str:
        """Return the policy that the agent is told, and note whether joining peers take the tensor."""
        t = getattr(owner, key)
        given = rules.given(name, t)
        if name in self._offloaded or isinstance(t, Absent):
            return self._offloaded_policy(name, t, given)
        policy = given or rules.inferred(name, owner, t)
        if not given and (not isinstance(t, nn.Parameter) or is_keras_state(name)):
            self._inferred.append(name)
            if policy == "average" and defies_averaging(key, owner):
                policy, self._withholds = "keep", True
        if policy == COPY or not given and policy in ("keep", "frozen"):
            self._copies.append(name)
        return "keep" if policy == COPY else policy

    def _offloaded_policy(self, name: str, t: torch.Tensor, given: str) -> str:
        if t.requires_grad:
            raise Refused(
                "model",
                f'"{name}" is trained, but device_map has offloaded it, and accelerate discards its updates: freeze '
                "that layer, or keep it on a device",
            )
        if name in self._offloaded:
            self._loaders[id(t)] = self._offloaded[name]
        return IGNORE if given == IGNORE or ".original_module." in name else BASE

    def _watch_buffers(self, rules: Rules, undeclared: set[str]) -> None:
        own = [i for i, (owner, key) in enumerate(self._owners) if key in owner._buffers and not is_statistic(key)]
        own = [i for i in own if is_plain(self._last[i])]
        small = {i for i in own if self._last[i].numel() * self._last[i].element_size() <= MAX_APART}
        averaged = {i: self.tensors[i].name for i in own if self.tensors[i].policy == "average"}
        # What the agent sees of a buffer after the script has resized it.
        self._stand_ins = {i: self._last[i].detach().clone() for i in small}
        self._resized: set[int] = set()
        self._buffers = buffers.Buffers(self._named, rules, self.tensors, undeclared)
        self._guards = invariants.guards(self.read, averaged)
        suspects = {i: name for i, name in averaged.items() if name in self._inferred and self._last[i].dim() > 1}
        self._overwrites = advice.Overwrites(self.read, suspects)
        self._skew = advice.BatchNormSkew(self._named, self._transfers)

    def _add(self, tensor: Tensor, owner: nn.Module, key: str) -> None:
        name, t = tensor.name, getattr(owner, key)
        if tensor.policy in ("frozen", BASE):
            self._frozen[name] = self.base[name] = t
        if tensor.policy == BASE:
            self._versions[name] = _version(t)
        elif tensor.policy == IGNORE:
            self._frozen[name] = t
            self._ignored.append(name)
        elif not tensor.dtype:
            raise TypeError(f'tensor "{name}" is {t.dtype}: known are {", ".join(DTYPES)}')
        else:
            self.tensors.append(tensor)
            self._owners.append((owner, key))
            self._last.append(t)

    def describe(self) -> dict[str, Any]:
        """Return the fields of attach. The first call reads the whole base, and is collective if that is sharded."""
        if self._description is None:
            own = [self._tensor(i) for i, t in enumerate(self.tensors) if t.policy == "keep"]
            found = meaning.find(self._named, [t for t in own if isinstance(t, nn.Parameter)], self._facts or ())
            fields = {
                **base.identify(self.base, self.chunks, len(self.tensors)),
                "ignored": self._ignored,
                "inferred": self._inferred,
                "settings": words.encode(self._facts, found | pretrained.settings(self._named)),
                "samples": self.samples,
                "copy": self._copies,
                "buffers": bool(self._buffers),
                "withholds": self._withholds,
                "export": bool(self._pretrained),
                "asynchronous": self.transfers is not None,
            }
            self._description = {key: value for key, value in fields.items() if value}
        return self._description

    def copies(self) -> list[str]:
        return self._copies

    def fixed_copies(self) -> list[str]:
        """Return the copies that never hold samples."""
        return [name for name in self._copies if name not in self._buffers.queues]

    def averaged_parameters(self) -> dict[str, Any]:
        found = ((t.name, self._tensor(i)) for i, t in enumerate(self.tensors) if t.policy == "average")
        return {name: p for name, p in found if p.requires_grad}

    def save_buffers(self) -> tuple[Stream, list[str]]:
        withheld = self._buffers.withheld()
        return self._buffers.save(), [name for name in self._copies if name not in withheld]

    def load_buffers(self, file: bytes, donor: str, only: Mapping[str, str] | None = None) -> dict[str, str]:
        return self._buffers.load(file, donor, only)

    def figures(self) -> dict[str, float]:
        return self._meter.figures() if self._meter else {}

    def before_turn(self, steps: int) -> None:
        for guard in self._guards:
            guard.before_turn()
        if steps:
            self._buffers.before_turn()
            self._overwrites.before_turn()
            self._skew.before_turn()

    def after_turn(self, changed: bool, final: bool) -> None:
        for guard in self._guards if changed else ():
            guard.restore()
        if final:
            invariants.update_spectral_norms(self._module)
        self._buffers.after_turn()
        self._overwrites.after_turn()
        self._skew.after_turn(changed)

    def chunks(self, t: torch.Tensor) -> Iterator[torch.Tensor]:
        """Yield the elements of a tensor of the base in row-major order, a few at a time."""
        return base.chunks(self._loaders[id(t)]() if id(t) in self._loaders else t)

    def averages(self, state: Any) -> dict[str, dict[str, torch.Tensor]]:
        """Return the averaged copies of the model in a saved state, which exports can use."""
        return averages.find(self._module, {t.name: self._tensor(i) for i, t in enumerate(self.tensors)}, state)

    def introduce(self, link: Link, welcome: dict[str, Any]) -> None:
        if welcome.get("export"):
            link.send(
                "export", self._pretrained.bundle({id(self._tensor(i)): t.name for i, t in enumerate(self.tensors)})
            )
        if self.base and not welcome.get("described"):
            log.warning("%s, so it does not check that peers have the same one: upgrade starling", OLD_AGENT)

    def give(self) -> None:
        self._structure.check()
        for name, t in self._frozen.items():
            if t.requires_grad:
                raise Refused(
                    "model",
                    f'"{name}" was frozen when starling got the model and is trained now, and other peers would never '
                    f"learn of it: pass {averaging(self._may_be_unfrozen())} there, and start anew with --fresh",
                )
        self._check_base()
        super().give()

    def _may_be_unfrozen(self) -> list[str]:
        """List the frozen parameters, because scripts unfreeze in stages. Of a base, list only what is trained now."""
        declared = {t.name for t in self.tensors}
        return [name for name, t in self._frozen.items() if name in declared or t.requires_grad]

    def check_successor(self, other: Module) -> None:
        """Refuse the same module with other layers frozen."""
        if other._module is self._module and other._frozen.keys() != self._frozen.keys():
            names = dict.fromkeys([*self._may_be_unfrozen(), *other._may_be_unfrozen()])
            raise Refused(
                "model",
                "layers were frozen or unfrozen since this model first joined, but a run always averages the same "
                f"tensors: pass {averaging(names)} each time it joins, and start anew with --fresh",
            )

    def _check_base(self) -> None:
        for name, version in self._versions.items():
            if _version(self.base[name]) != version:
                log.warning(
                    '"%s" was written to, but checkpoints do not hold the frozen base: if its values change, pass '
                    'policies={"%s": "frozen"} to save it', name, name,
                )  # fmt: skip
                self._versions = {}
                return

    def view(self, memory: Any, offset: int, tensor: Tensor) -> torch.Tensor:
        dtype = getattr(torch, next(name for name, short in DTYPES.items() if short == tensor.dtype))
        size = torch.Size(tensor.shape)
        return torch.frombuffer(memory, dtype=dtype, count=size.numel(), offset=offset).view(size)

    def _slot_view(self, span: Span, slot: Any) -> torch.Tensor:
        return self.view(slot, span.at, self.tensors[span.tensor]._replace(shape=(span.stop - span.start,)))

    def _tensor(self, i: int) -> torch.Tensor:
        """Return tensor i. Pruning and parametrisation move a parameter, and leave a computed tensor at its name."""
        owner, key = self._owners[i]
        now = entry(owner._parameters if key in owner._parameters else owner._buffers, key)
        if now is not None:
            self._last[i] = now
        return self._last[i]

    def read(self, i: int) -> torch.Tensor:
        now = self._tensor(i).data
        if i not in self._stand_ins or now.shape == self._stand_ins[i].shape:
            return now
        if i not in self._resized and self.tensors[i].policy != "keep":
            log.warning('the buffer "%s" has changed its shape, and is no longer averaged', self.tensors[i].name)
        self._resized.add(i)
        return self._stand_ins[i]

    def _may_move(self, i: int, place: torch.Tensor) -> bool:
        """Leave a small buffer where it can be resized, and any tensor in its layout."""
        now = self._tensor(i)
        return i not in self._stand_ins and (now.stride() == place.stride() or now.dtype != place.dtype)

    def write(self, i: int, value: torch.Tensor) -> None:
        now = self._tensor(i)
        if now.device != value.device or now.dtype != value.dtype:
            raise Refused(
                "model",
                f'"{self.tensors[i].name}" is {_short(now.dtype)} on {now.device} now: move and convert the model before '
                "starling gets it, not after",
            )
        now.data = value

    def same(self, a: torch.Tensor, b: torch.Tensor) -> bool:
        return a.data_ptr() == b.data_ptr()

    def copy(self, to: torch.Tensor, value: torch.Tensor) -> None:
        elements.copy(to, value)

    def background_access(self) -> Access | None:
        if type(self) is not Module:  # a subclass may copy otherwise
            return None
        averaged = [self.read(i) for i, t in enumerate(self.tensors) if t.policy == "average"]
        return streams.access_to(averaged, self._tensor_of, self._slot_view)

    def read_spans(self, spans: Sequence[Span], slot: Any) -> None:
        self.copy_out((place, view) for view, place in self._pairs(spans, slot))

    def write_spans(self, spans: Sequence[Span], slot: Any) -> None:
        self.copy_in(self._pairs(spans, slot))

    def copy_out(self, copies: Iterable[tuple[Any, Any]]) -> None:
        elements.copy_out(copies, self._transfers, self.copy)

    def copy_in(self, copies: Iterable[tuple[Any, Any]]) -> None:
        elements.copy_in(copies, self._transfers, self.copy)

    def dump(self, state: dict[str, Any]) -> bytes:
        file = io.BytesIO()
        Pickler(file).dump(state)
        return file.getvalue()


def _version(t: torch.Tensor) -> int:
    return 0 if t.is_inference() else int(t._version)


def _short(dtype: torch.dtype) -> str:
    return str(dtype).replace("torch.", "")
