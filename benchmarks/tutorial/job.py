"""The tutorial's fine-tune on an imitated machine.

Its arguments are a folder that all processes share, the step at which one is killed, and each machine's seconds for a
row. Each process takes the first free machine. The script is the same for every launcher: it saves checkpoints, and
resumes from the last one.
"""

from __future__ import annotations

import fcntl
import json
import math
import os
import signal
import sys
import time
from pathlib import Path
from typing import Any

import torch
import transformers
from docstrings import build_trainer
from transformers.trainer_utils import get_last_checkpoint

MICRO_BATCHES = 4
SAVE_STEPS = 10
KILLED_MACHINE = 1


def take_machine(folder: Path, machines: int) -> int:
    """Return the number of a machine, which stays taken until this process ends."""
    for machine in range(machines):
        lock = os.open(folder / f"machine-{machine}", os.O_CREAT | os.O_RDWR)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            os.close(lock)
        else:
            return machine
    raise RuntimeError(f"more than {machines} processes are training")


class Pacer:
    """Delays the last gradient of each call, so that the call takes a fixed time for each row."""

    def __init__(self, model: Any, row_seconds: float) -> None:
        self._row_seconds = row_seconds
        self._due = 0.0
        model.get_input_embeddings().register_forward_pre_hook(self._begin)
        first = next(parameter for parameter in model.parameters() if parameter.requires_grad)
        first.register_hook(self._wait)

    def _begin(self, _: Any, inputs: Any) -> None:
        self._due = time.monotonic() + len(inputs[0]) * self._row_seconds

    def _wait(self, _: Any) -> None:
        time.sleep(max(self._due - time.monotonic(), 0))


class Recorder(transformers.TrainerCallback):
    """Appends the logs to a shared file. The first process that reaches its last step kills itself."""

    def __init__(self, folder: Path, last_step: float) -> None:
        self._folder = folder
        self._last_step = last_step

    def on_log(self, _: Any, state: Any, __: Any, logs: Any, **___: Any) -> None:
        with (self._folder / "logs").open("a") as file:
            file.write(json.dumps({**logs, "step": state.global_step, "time": time.time()}) + "\n")

    def on_step_begin(self, _: Any, state: Any, *__: Any, **___: Any) -> None:
        killed = self._folder / "killed"
        if state.global_step >= self._last_step and not killed.exists():
            killed.touch()
            os.kill(os.getpid(), signal.SIGKILL)


def main(folder: Path, killed_step: float, row_seconds: list[float]) -> None:
    torch.set_num_threads(1)
    machine = take_machine(folder, len(row_seconds))
    ranks = int(os.environ.get("WORLD_SIZE", "1"))
    trainer = build_trainer(
        gradient_accumulation_steps=MICRO_BATCHES // ranks,
        logging_steps=5,
        save_strategy="steps",
        save_steps=SAVE_STEPS,
        ddp_find_unused_parameters=False,
    )
    Pacer(trainer.model, row_seconds[machine])
    trainer.add_callback(Recorder(folder, killed_step if machine == KILLED_MACHINE else math.inf))
    trainer.train(resume_from_checkpoint=get_last_checkpoint("out") if Path("out").is_dir() else None)
    trainer.save_model()
    trainer.evaluate()


if __name__ == "__main__":
    main(Path(sys.argv[1]), float(sys.argv[2]), [float(each) for each in sys.argv[3:]])
