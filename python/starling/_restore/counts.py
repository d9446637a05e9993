"""How the steps of a training state were taken."""

from __future__ import annotations

from typing import Any

EXACT_BITS = 32
MAX_COUNT = 1 << 53  # that a step message can carry
PART = "shared steps"  # of the mesh's state
FLAGS = ("doubted", "failed", "declared", "batch_norm")


class Counts:
    """The figures cover the state's whole history, at any peer and across restarts."""

    def __init__(self) -> None:
        self.depth = 0  # the steps that the optimizers' state has been through
        self.missed = 0  # the parts that the sums have lacked
        self.scripted = 0  # the steps that were on the script's own batches
        self.sums = 0  # those of them whose gradient was a sum over peers
        self.rounded = 0  # the sums that were compressed
        self.fewest_bits = EXACT_BITS
        # These are the agent's record of the audits; see audit.Record.
        self.audits = self.unchecked = self.doubted = self.failed = self.declared = self.batch_norm = 0
        self.first_spoiled = self.last_spoiled = 0

    def record(self) -> dict[str, Any]:
        """Return the record of the audits."""
        spoiled = {"first": self.first_spoiled, "last": self.last_spoiled}
        flags = {name: bool(getattr(self, name)) for name in FLAGS}
        return {"audits": self.audits, "unchecked": self.unchecked, "spoiled": spoiled, **flags}

    def take_record(self, record: dict[str, Any]) -> None:
        """Replace the record of the audits."""
        for name in "audits", "unchecked", *FLAGS:
            setattr(self, name, int(record[name]))
        self.first_spoiled = record["spoiled"]["first"]
        self.last_spoiled = record["spoiled"]["last"]

    def add_sum(self, bits: int) -> None:
        """Count a sum."""
        self.sums += 1
        self.rounded += bits < EXACT_BITS
        self.fewest_bits = min(self.fewest_bits, bits)

    def return_to(self, steps: int) -> None:
        """Note that the optimizers have taken a state of only so many steps, while the run goes on."""
        self.depth = min(self.depth, steps)
        self.scripted = min(self.scripted, steps)

    def forget(self) -> None:
        """Note that the weights are no longer those of the optimizers' state, so that any whole state is better."""
        self.return_to(0)

    def methods(self, position: int) -> dict[str, int]:
        """Return the field methods of a step message, for a state that has reached a position of the run."""
        return {
            "sums": self.sums,
            "rounded": self.rounded,
            "fewest_bits": self.fewest_bits,
            "alone": max(self.scripted - self.sums, 0),
            "averaged": max(position - self.scripted, 0),
        }

    def state_dict(self) -> dict[str, int]:
        return dict(vars(self))

    def load_state_dict(self, state: dict[str, int]) -> None:
        """Release 0.5.0 has only the first two figures. If its peers have averaged, its depth lacks skipped steps."""
        known = {**vars(Counts()), "scripted": state["depth"], **state}
        for name in vars(self):
            setattr(self, name, min(max(int(known[name]), 0), MAX_COUNT))
