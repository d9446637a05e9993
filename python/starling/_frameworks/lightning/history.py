"""What a Lightning Trainer and its callbacks remember of earlier steps, as a part of the training state."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import torch

from ..._hooks import lightning_logs
from ..._summing.records import obstacle
from . import loggers

MAX_FILE = 32 << 20  # bytes of a CSVLogger's rows; a longer file stays as it is at each peer


class History:
    """The logged figures, the rows of a CSVLogger, and the states of all callbacks but those that save checkpoints."""

    def __init__(self, trainer: Any) -> None:
        self._trainer = trainer

    def _callbacks(self) -> dict[str, Any]:
        trainer = self._trainer
        return {each.state_key: each for each in trainer.callbacks if each not in trainer.checkpoint_callbacks}

    def _tables(self) -> list[Any]:
        """Return the CSVLoggers that write in this process."""
        trainer = self._trainer
        return [each for each in loggers.local_loggers(trainer, "CSVLogger") if loggers.writes(trainer, each)]

    def state_dict(self) -> dict[str, Any]:
        states = {key: each.state_dict() for key, each in self._callbacks().items()}
        return {
            "callbacks": {key: state for key, state in states.items() if state and not obstacle(state)},
            "scores": {name: score for name, score in self._trainer.callback_metrics.items() if not obstacle(score)},
            "means": lightning_logs.means(self._trainer),
            "tables": list(map(_read, self._tables())),
        }

    def load_state_dict(self, state: dict[str, Any]) -> None:
        for key, callback in self._callbacks().items():
            if key in state["callbacks"]:
                settings = {"patience": callback.patience} if hasattr(callback, "patience") else {}
                callback.load_state_dict({**state["callbacks"][key], **settings})
        device = self._trainer.strategy.root_device
        self._trainer.callback_metrics.update({str(name): t.to(device) for name, t in state["scores"].items()})
        lightning_logs.set_means(self._trainer, state["means"])
        for logger, content in zip(self._tables(), state["tables"]):
            if content is not None:
                loggers.replace_rows(logger, content.numpy().tobytes().decode())


def _read(logger: Any) -> Any:
    """Return the bytes of a logger's rows as a tensor, or None if there are too many."""
    logger.save()
    path = Path(logger.log_dir, loggers.ROWS_FILE)
    if not path.exists():
        return torch.empty(0, dtype=torch.uint8)
    return torch.from_numpy(np.fromfile(path, np.uint8)) if path.stat().st_size <= MAX_FILE else None
