"""The reasons for which a loop cannot train under --loss."""

from __future__ import annotations

import os
import sys
from collections import Counter
from collections.abc import Callable

from .._refusal import refuse

PATIENCE = 3  # steps that show a loop to be unfit; libraries take single steps to create an optimizer's state

NO_HOOK = "--loss does not work with this version of PyTorch: use a tested one, or leave the option out for the edits"
NO_LOADER = (
    "--loss divides the batches of a DataLoader, and this loop takes its steps without reading one and calling "
    "backward: leave the option out, and Starling names the lines to edit"
)
NO_OPTIMIZER = (
    "this loop changes its parameters without an optimizer of torch.optim, so --loss cannot tell its steps: use one, "
    "or leave the option out and edit the loop to use starling.session"
)
NO_SAMPLES = "this loader does not collate samples, so --loss cannot divide its batches: give it a batch_size"
FEW_ROWS = "--loss needs batches of at least {} rows for this model, and they have {}: raise that, or leave --loss out"
TWO_LOADERS = "each step of this loop reads two loaders, and --loss can divide only one: let one data set return both"
FULL_BATCHES = (
    "this loop trains only full batches, and under --loss each has only this peer's rows: let it "
    "accept any number of rows, and give its loader drop_last=True if it must not train a short last batch"
)
THREAD = "another thread reads this loop's batches ahead, so --loss cannot tell their steps: use num_workers instead"
KEPT_BATCHES = (
    "this loop keeps its batches, as itertools.cycle does, so a lost peer's rows would never be trained again: "
    "read the loader anew in each epoch"
)
CLOSURE = "this optimizer needs the whole loss or several gradients within a step: choose another, or leave --loss out"
IN_BACKWARD = "this optimizer steps during the backward pass, before the gradients can be summed: turn that off"
MASTERS = (
    "backward does not reach this optimizer's parameters, as with master weights, so --loss cannot sum their "
    "gradients: use torch.autocast instead"
)
DECLINED = "--loss needs peers that share batches: remove the cause that the warning above names, or leave --loss out"
TWO_ENGINES = "--loss follows one optimizer of DeepSpeed, and this loop has a further one: use DDP or FSDP2 instead"
NO_BOUNDARY = "DeepSpeed steps where --loss has not seen its accumulation end: let it count that, or use DDP or FSDP2"
NO_SHARING = "--loss needs peers that share batches, which the run's settings rule out: leave out --set"
OTHER_RANKS = (
    "this host has another number of processes than the first, so their batches differ: start one process, and add "
    "--peers gpus"
)


def refuse_at_exit(why: str) -> None:
    """Fail a script that has ended. Python ignores the exceptions of its exit handlers."""
    try:
        refuse(why)
    except SystemExit as refusal:
        sys.stdout.flush()
        print(refusal, file=sys.stderr, flush=True)
        os._exit(1)


class Doubts:
    """Counts how often in a row each reason has held."""

    def __init__(self, give_up: Callable[[str], None]) -> None:
        self._give_up = give_up
        self.counts: Counter[str] = Counter()

    def note(self, why: str, holds: bool, patience: int = PATIENCE) -> None:
        """Give up if a reason has held too often."""
        self.counts[why] = self.counts[why] + 1 if holds else 0
        if self.counts[why] >= patience:
            self._give_up(why)
