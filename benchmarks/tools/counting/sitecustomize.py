"""Keeps a tool to one thread, and records when it begins a forward pass for training, and with how many rows."""

from __future__ import annotations

import os
import time
from collections.abc import Callable
from typing import Any

import torch


def counting(layer: Callable[..., Any], is_first: Callable[[Any], Any]) -> Callable[..., Any]:
    def run(inputs: Any, *args: Any, **options: Any) -> Any:
        if torch.is_grad_enabled() and is_first(inputs):
            with open(os.path.join(os.environ["ROW_COUNTS"], str(os.getpid())), "a") as file:
                print(time.time(), len(inputs), os.getcwd(), file=file)
        return layer(inputs, *args, **options)

    return run


functions = torch.nn.functional
functions.embedding = counting(functions.embedding, lambda tokens: tokens.dim() == 2)
functions.conv2d = counting(functions.conv2d, lambda images: images.shape[1] <= 3)

# Ultralytics overrides OMP_NUM_THREADS. Its lone run would use both cores, and so would each of two peers.
torch.set_num_threads = lambda _: None
