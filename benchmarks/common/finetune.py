"""A pretrained language model with its data and optimizer, for the benchmarks that fine-tune."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import peft
import torch
from transformers import AutoModelForCausalLM, AutoTokenizer

from benchmarks.common.agents import memory
from benchmarks.common.files import source_text

MODEL = "distilbert/distilgpt2"
CONTEXT, HELD_OUT = 32, 48  # tokens in a sequence; sequences
PEERS = 4


class Task:
    """A language model on Go source. Each peer has its own sequence in each step."""

    def __init__(self, method: str, seed: int, model: str = MODEL, rank: int = 8) -> None:
        torch.manual_seed(0)
        text = source_text().decode(errors="replace")
        tokens = torch.tensor(AutoTokenizer.from_pretrained(model)(text, verbose=False).input_ids)
        sequences = tokens.unfold(0, CONTEXT, CONTEXT)[torch.randperm(len(tokens) // CONTEXT)]
        torch.manual_seed(seed)
        self._held_out = sequences[:HELD_OUT]
        self.train = sequences[HELD_OUT:][torch.randperm(len(sequences) - HELD_OUT)]
        self.model = AutoModelForCausalLM.from_pretrained(model).float()
        if method == "lora":
            config = peft.LoraConfig(r=rank, lora_alpha=16, target_modules="all-linear", fan_in_fan_out=True)
            self.model = peft.get_peft_model(self.model, config)
        self.model.eval()  # no dropout
        self.trained = [p for p in self.model.parameters() if p.requires_grad]

    def optimizer(self) -> Any:
        """Return a new optimizer, whose learning rate step sets."""
        options: dict[str, Any] = {"fused": True}
        return torch.optim.AdamW(self.trained, **options)

    def step(self, optimizer: Any, lr: float, step: int, peers: Sequence[int]) -> float:
        """Train on the sequences that some peers have at a step, and return the loss."""
        batch = self.train[[(step * PEERS + peer) % len(self.train) for peer in peers]]
        loss = self.model(batch, labels=batch).loss
        loss.backward()
        optimizer.param_groups[0]["lr"] = lr
        optimizer.step()
        optimizer.zero_grad()
        return float(loss.item())

    def held_out_loss(self) -> float:
        with torch.no_grad():
            losses = [float(self.model(batch, labels=batch).loss) for batch in self._held_out.chunk(6)]
        return sum(losses) / len(losses)


def resident() -> int:
    """Return the private and shared memory of this process, without mapped files."""
    return memory("self/status", "RssAnon") + memory("self/status", "RssShmem")
