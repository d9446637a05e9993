"""How a peer's model and optimizers relate to the sums that its agent has."""

from __future__ import annotations

from enum import Enum, auto

from .instruction import Action, Instruction


class State(Enum):
    """The agent gives a task or a sum only to a replica whose state it knows."""

    OWN = auto()  # it has changed otherwise than as instructed, so the next step must describe it
    IN_STEP = auto()  # it is carrying out the instructions of a step
    COMMON = auto()  # it is at the head that the last instruction has named


class Standing:
    """The state of one replica, with a method for each transition."""

    def __init__(self) -> None:
        self.state = State.OWN
        self._copy: Instruction | None = None  # to load a state, until the loop has reached its step
        self._steps_alone = 0  # that the agent has allowed without a further question

    def follow(self, answer: Instruction) -> None:
        """Take the answer with which a step begins."""
        self.state = State.IN_STEP if answer.action is Action.TRAIN or answer.has_head else State.OWN
        self._steps_alone = max(answer.steps - 1, 0)

    def complete(self, answer: Instruction) -> None:
        """End a shared step whose last instruction has been carried out."""
        self.state = State.COMMON if answer.has_head else State.OWN

    def abandon(self, answer: Instruction) -> None:
        """End a shared step without its turn, because the script has caught an error."""
        if answer.action is not Action.APPLY:
            self.state = State.OWN

    def diverge(self) -> None:
        """Note that the script has trained without the agent."""
        self.state = State.OWN

    def reset(self) -> None:
        """Forget all that the agent has said."""
        self.state = State.OWN
        self._copy = None
        self._steps_alone = 0

    def keep_copy(self, answer: Instruction) -> None:
        """Remember an instruction to load. A loop that cannot skip repeats it in each step before its head."""
        if answer.action is Action.LOAD:
            self._copy = answer

    def copy_for(self, step: int) -> Instruction | None:
        """Return that instruction, if it applies to a step of the run."""
        if self._copy and self._copy.head.step <= step:
            self._copy.state.release()
            self._copy = None
        return self._copy

    @property
    def stays_alone(self) -> bool:
        """Whether the next step needs no answer of the agent."""
        return self._steps_alone > 0

    def step_alone(self) -> None:
        """Begin such a step."""
        self._steps_alone -= 1
