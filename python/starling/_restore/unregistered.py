"""Saves and restores state that a PyTorch script has not registered, and warns of what starts anew after a restart."""

from __future__ import annotations

import logging
from typing import Any

from .._hooks import variables
from ..state import State
from .holders import Accountant, Copy, Holder, Originals, Scaler, Stale
from .survey import Survey, advice

log = logging.getLogger("starling")

PART = "unregistered state"
EARLY_STEPS = 16  # of a process, within which a new object is still restored; later it has a history of its own


class Unregistered:
    """A part of the mesh's state. It holds the states of other objects under the script's names for them.

    It searches for such objects before the first step, after each power of two steps, and before each checkpoint.
    """

    def __init__(self, model: Any, state: State) -> None:
        self._model, self._state = model, state
        self._originals: Originals | None = None
        self._stale = Stale(model)
        self._holders: dict[str, Holder] = {}
        self._saved: dict[str, dict[str, Any]] = {}  # of objects that have not been found yet
        self._saved_at = 0  # the peer's step at which that state was saved
        self._resumed_at = 0  # its step when this process joined; 0 unless the process continues another
        self._position = 0  # its step now
        self._steps = 0  # of this process
        self._warned: set[str] = set()
        self._joined = False
        self._is_whole = False

    def after_turn(self, position: int, process_trained: bool, begins_anew: bool) -> None:
        """Take note of the peer's step. The first call restores the objects that exist by then.

        begins_anew says that the model will return to its initial weights, so that copies of those are not stale.
        """
        self._position = position
        if self._joined:
            return
        self._joined = True
        self._find_stale(begins_anew)
        earlier = self._state._earlier.get(PART)
        if isinstance(earlier, Unregistered):  # an earlier session of this process
            self._holders, self._steps = earlier._holders, EARLY_STEPS
            self._state.add(**{PART: self})
        elif self._state.resumed and not process_trained:
            self._resumed_at = position
            self._state.add(**{PART: self})
            self.restore_early()

    def _find_stale(self, begins_anew: bool) -> None:
        with variables.SEARCH.guard():
            if not begins_anew and self._stale.was_replaced():
                survey, originals = self._survey()
                for name in survey.holders:
                    if isinstance(holder := survey.holder(name), Copy):
                        self._stale.add(name, holder, originals)
        if self._state.resumed:  # restoring a copy would look like an update
            self._stale.forget()

    def restore_early(self) -> None:
        """Restore the objects that exist before the first step. The loop may use them first, or may take no step."""
        if self._saved and not self._steps:
            self._search()
            self._holders = {}  # the script may still delete or overwrite them, so the first step restores them again

    def restore_finally(self) -> None:
        """Restore the objects for the last time, because the script is about to change them without a step."""
        self.step(0, follows_clock=True, is_whole=True)

    def step(self, steps: int, follows_clock: bool, is_whole: bool = False) -> None:
        """Count steps of the script. is_whole says that it has continued from a state that lacks no object."""
        self._is_whole = is_whole
        self._position += steps
        self._steps += 1
        if self._steps & (self._steps - 1):
            return
        with variables.SEARCH.guard():
            self._stale.renew_updated()
        if self._steps == 2 * EARLY_STEPS:  # only a warning needs these states now
            self._stale.forget()
            self._saved = {name: {**saved, "tensors": {}} for name, saved in self._saved.items()}
        survey = self._search()
        if survey and self._resumed_at and self._steps == 1:
            with variables.SEARCH.guard():
                for what, remedy in survey.forgotten(follows_clock):
                    self._warn(what, remedy)

    def objects(self) -> list[Any]:
        """Return the objects that have been found."""
        return [holder.value for holder in self._holders.values()]

    def before_save(self) -> None:
        """Find the objects that are new since the last search."""
        if self._steps:
            self._search()

    def state_dict(self) -> dict[str, Any]:
        """Return the states of the objects. Those that have not been found in the first steps are dropped."""
        if not self._steps:
            return {"step": self._saved_at, "objects": self._saved}
        objects = dict(self._saved) if self._steps <= EARLY_STEPS else {}
        for name, holder in self._holders.items():
            if holder.has_state():
                objects[name] = {"kind": type(holder).__name__, **holder.state()}
        return {"step": self._position, "objects": objects}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Take saved states. In a process that is rolled back, the objects are known and get them at once."""
        self._saved, self._saved_at = dict(state["objects"]), state["step"]
        for name in self._holders.keys() & self._saved.keys():
            self._load(name, self._holders[name], self._saved.pop(name))

    def _search(self) -> Survey | None:
        with variables.SEARCH.guard():
            survey, _ = self._survey()
            self._update(survey)
            return survey
        return None

    def _survey(self) -> tuple[Survey, Originals]:
        originals = self._originals = self._originals or Originals(self._model)
        return Survey(originals, [part for part in self._state._parts.values() if part is not self]), originals

    def _update(self, survey: Survey) -> None:
        found = {id(value) for _, value in survey.holders.values()}
        # An object with state stays, because the stack is gone when a script exits.
        self._holders = {name: h for name, h in self._holders.items() if id(h.value) in found or h.has_state()}
        known = {id(holder.value) for holder in self._holders.values()}
        for name, (_, value) in survey.holders.items():
            if id(value) not in known:
                holder = self._holders[name] = survey.holder(name)
                self._restore(name, holder, survey)
        for name, holder in list(self._holders.items()):
            if isinstance(holder, Accountant):  # even a registered one may lack the last steps before a kill
                continue
            if survey.is_registered(holder.value):
                del self._holders[name]
            elif isinstance(holder, Copy) and not holder.restored and self._was_lost(name) and holder.has_state():
                self._warn(holder.describe(name), "the checkpoint lacks it, and later ones will have it")
        if self._holders and PART not in self._state._parts:
            self._state.add(**{PART: self})

    def _was_lost(self, name: str) -> bool:
        """Report whether an object may have had state that no checkpoint has seen."""
        is_unsaved = not self._saved_at and not self._is_whole
        return self._steps > 0 and is_unsaved and self._resumed_at > 0 and name not in self._saved

    def _restore(self, name: str, holder: Holder, survey: Survey) -> None:
        """Give a new object its saved state."""
        saved = self._saved.pop(name, None) if self._steps else self._saved_before_steps(name, holder)
        if isinstance(holder, Accountant):
            if self._resumed_at:
                unsaved = max(0, self._resumed_at - (self._saved_at if saved else 0))
                holder.count_earlier(saved, unsaved, self._steps)
        elif saved is None:
            return
        elif self._steps > EARLY_STEPS:
            other = f", or {advice(name)}" if hasattr(holder.value, "state_dict") else ""
            self._warn(holder.describe(name), f"create it before the loop{other}")
        elif isinstance(holder, Scaler) and self._steps and len(survey.optimizers) > 1:
            return  # the gradients of another optimizer may have the current scale, and a scaler adapts by itself
        else:
            self._load(name, holder, saved)

    def _saved_before_steps(self, name: str, holder: Holder) -> dict[str, Any] | None:
        """A scaler is found during its own step, and so under a name that it has only then."""
        alike = [saved for saved in self._saved.values() if saved["kind"] == type(holder).__name__]
        is_only_scaler = isinstance(holder, Scaler) and len(alike) == 1
        return self._saved.get(name, alike[0] if is_only_scaler else None)

    def _load(self, name: str, holder: Holder, saved: dict[str, Any]) -> None:
        try:
            if saved["kind"] != type(holder).__name__:
                raise TypeError("it was another kind of object")
            holder.load({key: value for key, value in saved.items() if key != "kind"})
            holder.restored = True
        except (KeyError, TypeError, ValueError, RuntimeError) as error:
            self._warn(holder.describe(name), f"what was saved does not fit any more ({error})")

    def _warn(self, what: str, remedy: str) -> None:
        if what not in self._warned:
            self._warned.add(what)
            log.warning("the weights resume at step %d, but %s starts anew: %s", self._resumed_at, what, remedy)
