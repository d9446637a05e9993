"""The interface between a session and the method by which peers combine their steps."""

from __future__ import annotations


class Exchange:
    """The script's part in combining a step with those of other peers. The methods are in the order of a step.

    These defaults do nothing. They serve a script without an agent, and a model of which only the arrays are known.
    """

    def prepare_turn(self, steps: int, optimized: bool) -> None:
        """Make the model ready to be read, or raise Refused. optimized says that an optimizer has taken the steps."""

    def before_skip(self) -> None:
        """The agent is about to get a turn in which the clock may skip steps."""

    def after_turn(self) -> None:
        """The model and the clock have the agent's answer."""

    def after_mix(self) -> bool:
        """All ranks have new parameters, and a further step follows. Report whether this call has changed them."""
        return False

    def finish(self) -> None:
        """Undo the changes of after_mix, because the script takes no further step."""
