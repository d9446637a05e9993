"""What a training loop needs to continue where it was, beside its parameters."""

from __future__ import annotations

import logging
from typing import Any

from ._agent import archive
from ._agent.stream import Stream
from ._agent.zero import saved_as
from ._devices.paged import settled
from ._devices.places import places_of, put_back
from ._devices.settings import assign, copy_of, is_tensor
from .model import Model

log = logging.getLogger("starling")

PLACES = "devices of "  # precedes the key of the entry whose tensors it places


class State:
    """Optimizers, schedulers, samplers: whatever has state_dict and load_state_dict, and plain dicts and lists."""

    def __init__(self, model: Model) -> None:
        self._model = model
        self._parts: dict[str, Any] = {}
        self._saved: dict[str, archive.Entry] = {}  # of parts that are not known yet
        self._earlier: dict[str, Any] = {}  # parts of earlier sessions: saved, but never restored
        self._readable: set[str] = set()
        self._rank = 0, 1  # of this process, and the size of its group
        self.resumed = False  # the agent has sent a saved state
        self._copies: Any = None  # set by the mesh of a PyTorch model

    def add(self, **parts: Any) -> None:
        """Save these too from now on, and let them continue if they were saved before."""
        for name, part in parts.items():
            self._parts[name] = Plain(part) if type(part) in (dict, list) else saved_as(part)
            if hasattr(part, "param_groups"):
                self._parts[f"settings of {name}"] = Settings(part)
                if self._copies is not None:
                    self._copies.add(name, part)
        self._reconcile()
        if self._copies is not None:
            self._copies.masters.follow(parts)  # saved masters may be older than the model

    def _inherit(self, previous: State) -> None:
        """Keep saving what the previous session of this model saved, until a part of the same name replaces it."""
        self._earlier, self._saved = {**previous._earlier, **previous._parts}, dict(previous._saved)
        self._reconcile()

    def _reconcile(self) -> None:
        """Drop the earlier parts that have been replaced, and restore the parts that have a saved state."""
        self._earlier = {name: part for name, part in self._earlier.items() if name not in self._parts}
        self._hand_out()

    def save(self) -> bytes:
        """Return the state of all parts; nothing if there are none."""
        return b"".join(self.stream())

    def stream(self) -> Stream:
        """Return the bytes of save without copying large arrays. Consume them before the next step."""
        return archive.encode(self._entries())

    def _entries(self) -> dict[str, archive.Entry]:
        state = dict(self._saved)
        for name, part in {**self._earlier, **self._parts}.items():
            try:
                values = part.state_dict()
                entry = archive.Entry.of(archive.map_leaves(settled, values), self._model)
                if name not in self._readable:
                    entry.load(self._model)
                    self._readable.add(name)
                state[_key(name, part)] = entry
                if places := places_of(values):
                    state[PLACES + _key(name, part)] = archive.Entry.of({"places": places}, self._model)
            except Exception as error:  # each library has its own
                log.warning("the %s cannot be saved, and will start anew after a restart: %s", name, error)
                del (self._parts if name in self._parts else self._earlier)[name]
        return state

    def restore(self, blob: bytes) -> None:
        """Give every part what save has returned of it."""
        self.restore_from(Stream.of(blob))

    def restore_from(self, stream: Stream) -> dict[str, archive.Entry]:
        """Restore from a stream, and return what was read."""
        self.resumed = True
        try:
            self._saved = archive.decode(stream, *self._rank)
        except OSError:  # the connection failed, not the state
            raise
        except Exception as error:
            log.warning("what was saved beside the parameters cannot be read, and all of it starts anew: %s", error)
        entries = dict(self._saved)
        self._hand_out()
        return entries

    def _hand_out(self) -> None:
        for name, part in self._parts.items():
            if _key(name, part) in self._saved:
                try:
                    _continue(part, self._take(_key(name, part)))
                except Exception as error:
                    log.warning("what was saved of the %s does not fit any more, and it starts anew: %s", name, error)

    def _take(self, key: str) -> Any:
        """Remove a saved state, and return it with its tensors on their devices."""
        entry, places = self._saved.pop(key), self._saved.pop(PLACES + key, None)
        return put_back(entry.load(self._model), places.load(self._model)["places"] if places else [], self._model)


def _continue(part: Any, state: dict[str, Any]) -> None:
    """Load a state. A learning rate that follows a schedule is the scheduler's, which may have been saved or not."""
    groups = list(getattr(part, "param_groups", ()))
    scheduler = getattr(part, "scheduler", part)  # accelerate wraps them
    planned = getattr(scheduler, "base_lrs", None)
    part.load_state_dict(state)
    for now, group in zip(groups, getattr(part, "param_groups", ())):
        if "initial_lr" in {**now, **group}:
            group.pop("initial_lr", None)
            group.update(now)
        for key, own in now.items():
            if is_tensor(own) and key in group:
                loaded, group[key] = group[key], own
                assign(group, key, loaded)
    if not hasattr(scheduler, "get_last_lr"):
        return
    for group, rate in zip(scheduler.optimizer.param_groups, scheduler.get_last_lr()):
        if "initial_lr" in group:
            assign(group, "lr", rate)
    if planned != getattr(scheduler, "base_lrs", None):
        why = "the scheduler that was saved goes on; starling exec --fresh begins anew"
        log.warning("lr was edited to %s and is still %s: %s", planned, scheduler.base_lrs, why)


class Plain:
    """A dict or a list of the script, whose content is replaced in place."""

    def __init__(self, value: Any) -> None:
        self._value = value

    def state_dict(self) -> dict[str, Any]:
        """Return the content."""
        return {"content": self._value}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Replace it."""
        content = dict(state["content"]) if isinstance(self._value, dict) else list(state["content"])
        self._value.clear()
        if isinstance(content, dict):
            self._value.update(content)
        else:
            self._value.extend(content)


class Settings:
    """What a script sets in an optimizer. Where it was edited since the optimizer was saved, the script is right."""

    def __init__(self, optimizer: Any) -> None:
        """Take note of the settings before a saved state replaces them."""
        self._optimizer = optimizer
        self._given = [{k: copy_of(v) for k, v in group.items() if k != "params"} for group in optimizer.param_groups]

    def state_dict(self) -> dict[str, Any]:
        """Return them."""
        return {"groups": self._given}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Set again what is not as it was then."""
        for group, given, then in zip(self._optimizer.param_groups, self._given, state["groups"]):
            for key, value in given.items():
                if key in then and then[key] != value and group[key] != value:
                    log.warning("%s was edited: %s now, and %s until here", key, value, group[key])
                    assign(group, key, value)


def _key(name: str, part: Any) -> str:
    """Name a state so that a part of another type does not get it."""
    return f"{name} ({type(part).__name__})"
