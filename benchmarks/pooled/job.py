"""An ordinary LoRA fine-tune of the paced model: job.py MODEL STEPS TOKENS [SIGNAL]. It writes to out/.

With a signal, the script sends that to itself while it computes a layer in its fifth step.
"""

from __future__ import annotations

import json
import os
import signal
import sys
import time
from pathlib import Path
from typing import Any

import transformers
from safetensors.torch import save_file

from . import model as paced
from .plan import MICRO_BATCHES, READ_SECONDS


def pace_the_disk() -> None:
    """Let each read of a layer take the time of a real one."""
    if store := sys.modules.get("starling._layers.store"):
        fill = store.Extent.fill

        def slowly(extent: Any, target: Any) -> Any:
            due = time.monotonic() + READ_SECONDS * target.numel() / paced.WIDTH**2
            fill(extent, target)
            time.sleep(max(due - time.monotonic(), 0))
            return target

        store.Extent.fill = slowly


class Clock(transformers.TrainerCallback):
    def __init__(self, fault: str) -> None:
        self.ends: list[float] = []
        self._fault = fault

    def on_step_end(self, *_: Any, **__: Any) -> None:
        self.ends.append(time.monotonic())
        if self._fault and len(self.ends) == 4:
            signal.signal(signal.SIGALRM, lambda *_: os.kill(os.getpid(), signal.Signals[self._fault]))
            signal.setitimer(signal.ITIMER_REAL, (self.ends[-1] - self.ends[-2]) / 4)


def main(folder: str, steps: str, tokens: str, fault: str = "") -> None:
    model = paced.adapted(paced.Model.from_pretrained(folder))
    pace_the_disk()
    first = {name: p.detach().clone() for name, p in model.named_parameters() if p.requires_grad}
    settings = transformers.TrainingArguments(
        "out",
        max_steps=int(steps),
        per_device_train_batch_size=1,
        gradient_accumulation_steps=MICRO_BATCHES,
        gradient_checkpointing=True,
        remove_unused_columns=False,
        save_strategy="no",
        report_to=[],
        disable_tqdm=True,
    )
    clock, rows = Clock(fault), paced.rows(MICRO_BATCHES * int(steps), int(tokens))
    transformers.Trainer(model, settings, train_dataset=rows, callbacks=[clock]).train()
    changes = {name: model.get_parameter(name).detach() - t for name, t in first.items()}
    save_file(changes, "out/changes.safetensors")
    Path("out/result.json").write_text(json.dumps(clock.ends))


if __name__ == "__main__":
    main(*sys.argv[1:])
