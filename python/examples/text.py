"""A small transformer that learns to write, letter by letter, from any text.

starling exec -- python3 text.py "$(go env GOROOT)/src/testdata/Isaac.Newton-Opticks.txt"
"""

from __future__ import annotations

import argparse
import pathlib
from typing import Any

import starling
import torch
from torch import nn
from torch.nn.functional import cross_entropy

CONTEXT = 64


class Transformer(nn.Module):
    def __init__(self, letters: int, width: int) -> None:
        super().__init__()
        self.letters = nn.Embedding(letters, width)
        self.places = nn.Parameter(torch.randn(CONTEXT, width) / 10)
        layer = nn.TransformerEncoderLayer(width, 4, 4 * width, dropout=0, batch_first=True, norm_first=True)
        self.layers = nn.TransformerEncoder(layer, 2, norm=nn.LayerNorm(width), enable_nested_tensor=False)
        self.out = nn.Linear(width, letters)
        self.register_buffer("mask", nn.Transformer.generate_square_subsequent_mask(CONTEXT))

    def forward(self, text: Any) -> Any:
        size = text.shape[1]
        x = self.letters(text) + self.places[:size]
        return self.out(self.layers(x, mask=self.mask[:size, :size]))

    @torch.no_grad()
    def write(self, text: Any, length: int) -> Any:
        """Continue a text."""
        for _ in range(length):
            chances = self(text[:, -CONTEXT:])[:, -1].softmax(1)
            text = torch.cat([text, torch.multinomial(chances, 1)], 1)
        return text


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("text", type=pathlib.Path)
    parser.add_argument("--steps", type=int, default=2000)
    parser.add_argument("--batch", type=int, default=32)
    parser.add_argument("--width", type=int, default=128)
    options = parser.parse_args()

    text = options.text.read_text(encoding="utf-8", errors="replace")
    letters = sorted(set(text))
    numbers = torch.tensor([letters.index(c) for c in text])
    train, test = numbers[: -len(text) // 10], numbers[-len(text) // 10 :]

    def batch(data: torch.Tensor, size: int) -> tuple[torch.Tensor, torch.Tensor]:
        at = torch.randint(len(data) - CONTEXT, (size, 1)) + torch.arange(CONTEXT)
        return data[at], data[at + 1]

    def loss_of(text: torch.Tensor, following: torch.Tensor) -> torch.Tensor:
        return cross_entropy(model(text).transpose(1, 2), following)

    model = Transformer(len(letters), options.width)
    optimizer = starling.wrap(torch.optim.AdamW(model.parameters(), 2e-3), model)
    for step in starling.steps(options.steps):
        optimizer.zero_grad()
        loss = loss_of(*batch(train, options.batch))
        loss.backward()
        optimizer.mesh.log(loss=loss.item())
        optimizer.step()
        if (step + 1) % 200 == 0 or step == options.steps - 1 or optimizer.mesh.stopped:
            with torch.no_grad():
                print(f"step {step + 1}  loss {loss_of(*batch(test, 256)):.3f}", flush=True)
    print("".join(letters[i] for i in model.write(test[None, :20], 200)[0]))


if __name__ == "__main__":
    main()
