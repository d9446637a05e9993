"""Measure what averaging LoRA's factors separately costs, against FFA-LoRA and FedEx-LoRA.

python3 -m benchmarks.lora

Four simulated peers adapt the last block of distilgpt2, each to another Go package, and average in lockstep. The input
of that block is computed once, and the softmax covers only the tokens that occur, so a run takes seconds. Needs Go,
PyTorch and transformers.

separate  averages A and B, as Starling does
ffa       trains and averages only B
fedex     averages A and B, and adds mean(BA) - mean(B) mean(A) to the base, which makes the average exact
"""

from __future__ import annotations

import argparse
import statistics
import subprocess
from pathlib import Path
from typing import Any

import torch
import transformers
from torch import nn

MODEL = "distilbert/distilgpt2"
PACKAGES = ("net/http", "go/types", "math/big", "crypto/tls")
LENGTH, TRAINED, HELD_OUT = 32, 96, 24  # tokens of a sequence; sequences of a peer
RANK, SCALE = 8, 2.0
RATES = {"separate": (3e-3, 6e-3, 12e-3), "fedex": (3e-3, 6e-3, 12e-3), "ffa": (0.03, 0.06, 0.12)}


class Adapted(nn.Module):
    """A frozen layer with one adapter per peer. Equal parts of a batch belong to the peers."""

    def __init__(self, layer: Any) -> None:
        super().__init__()
        self.layer, self.pretrained = layer, layer.weight.clone()

    def reset(self, method: str) -> None:
        inputs, outputs = self.pretrained.shape
        self.layer.weight.copy_(self.pretrained)
        a = (2 * torch.rand(inputs, RANK) - 1) / inputs**0.5
        self.a = nn.Parameter(a.repeat(len(PACKAGES), 1, 1), requires_grad=method != "ffa")
        self.b = nn.Parameter(torch.zeros(len(PACKAGES), RANK, outputs))

    def forward(self, x: torch.Tensor) -> Any:
        y = self.layer(x)
        return y + SCALE * (x.reshape(len(PACKAGES), -1, x.shape[-1]) @ self.a @ self.b).reshape(y.shape)

    def average(self, method: str) -> float:
        """Average the adapters. Return the error of the product relative to the exact average."""
        a, b = self.a.data, self.b.data
        exact = torch.einsum("pir,pro->io", a, b) / len(a)
        residual = exact - a.mean(0) @ b.mean(0)
        if method == "fedex":
            self.layer.weight.add_(SCALE * residual)
        a[:], b[:] = a.mean(0), b.mean(0)
        return float((residual.square().sum() / exact.square().sum()).sqrt())


def sequences(package: str, tokenizer: Any) -> torch.Tensor:
    root = subprocess.check_output(["go", "env", "GOROOT"], text=True).strip()
    files = sorted(Path(root, "src", package).glob("*.go"))
    text = "".join(file.read_text() for file in files if "_test" not in file.name)[:100_000]
    rows = torch.tensor(tokenizer(text, verbose=False).input_ids).unfold(0, LENGTH + 1, LENGTH + 1)
    return rows[torch.randperm(len(rows))[: TRAINED + HELD_OUT]]


class Task:
    """The last block, its inputs and the next tokens."""

    def __init__(self) -> None:
        torch.manual_seed(0)
        tokenizer = transformers.AutoTokenizer.from_pretrained(MODEL)
        self.model = transformers.AutoModel.from_pretrained(MODEL, use_cache=False).requires_grad_(False)
        tokens: Any = torch.stack([sequences(package, tokenizer) for package in PACKAGES])
        states = [self.model(rows[:, :-1], output_hidden_states=True).hidden_states[-2] for rows in tokens]
        self.inputs = torch.stack(states) - self.model.wpe.weight[:LENGTH]  # the model adds the positions again
        vocabulary, self.targets = tokens[..., 1:].unique(return_inverse=True)
        self.head = self.model.wte.weight[vocabulary]
        self.model.h = self.model.h[-1:]
        attention = self.model.h[0].attn
        self.layers = attention.c_attn, attention.c_proj = Adapted(attention.c_attn), Adapted(attention.c_proj)

    def loss(self, rows: torch.Tensor) -> Any:
        hidden = self.model(inputs_embeds=self.inputs[:, rows].flatten(0, 1)).last_hidden_state
        return nn.functional.cross_entropy(hidden.flatten(0, 1) @ self.head.T, self.targets[:, rows].flatten())

    def train(self, method: str, rate: float, interval: int, seed: int) -> tuple[float, float]:
        """Train one pass. Return the held-out loss and the mean error of the products."""
        torch.manual_seed(seed)
        for layer in self.layers:
            layer.reset(method)
        optimizer = torch.optim.Adam([p for p in self.model.parameters() if p.requires_grad], rate)
        errors = []
        for step, row in enumerate(torch.randperm(TRAINED), 1):
            optimizer.zero_grad()
            self.loss(row[None]).backward()
            optimizer.step()
            if step % interval == 0 or step == TRAINED:
                errors += [layer.average(method) for layer in self.layers]
        with torch.no_grad():
            return float(self.loss(TRAINED + torch.arange(HELD_OUT))), statistics.mean(errors)


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.lora", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--intervals", type=int, nargs="+", default=[4, 32], help="steps between averages")
    parser.add_argument("--seeds", type=int, default=3, help="the first also selects the learning rate")
    options = parser.parse_args()
    task = Task()
    print(f"untrained: {task.train('ffa', 0, TRAINED, 0)[0]:.3f}")
    print("| interval | method | learning rate | held-out loss by seed | error of BA |\n|---|---|---|---|---|")
    for interval in options.intervals:
        for method, rates in RATES.items():
            first, rate = min((task.train(method, rate, interval, 0), rate) for rate in rates)
            runs = [first, *(task.train(method, rate, interval, seed) for seed in range(1, options.seeds))]
            losses, error = ", ".join(f"{loss:.3f}" for loss, _ in runs), statistics.mean(e for _, e in runs)
            print(f"| {interval} | {method} | {rate:g} | {losses} | {error:.2%} |", flush=True)


if __name__ == "__main__":
    main()
