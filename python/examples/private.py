"""A classifier with differential privacy for each row, by Opacus.

pip install opacus
starling exec -- python3 private.py rows.csv --classes 2

The file has a header, columns of numbers, and the class from 0 in its last column. Scale the numbers to about -1 to 1
by bounds that are public, because a scaling that is computed from the rows would reveal them.
"""

from __future__ import annotations

import argparse
import itertools
import json
import os
from pathlib import Path

import numpy as np
import starling
import torch
from opacus import PrivacyEngine
from opacus.accountants import RDPAccountant
from torch import nn
from torch.nn.functional import cross_entropy
from torch.utils.data import DataLoader, TensorDataset

History = list[tuple[float, float, int]]  # noise multiplier, sample rate and steps
RESERVED_STEPS = 50  # a crash wastes the budget of at most this many


def secret_generator() -> torch.Generator:
    """Return a generator whose whole state is random. A seed would give it only 32 bits, which can be guessed."""
    header, words = 24, 624 * 8  # bytes in the state of PyTorch's Mersenne Twister
    state = torch.Generator().get_state()
    state[header : header + words] = torch.tensor(list(os.urandom(words)), dtype=torch.uint8)
    return torch.Generator().set_state(state)


def epsilon(history: History, delta: float) -> float:
    accountant = RDPAccountant()
    accountant.history = history
    return float(accountant.get_epsilon(delta))


def record(ledger: Path, history: History) -> None:
    """Replace the ledger, so that it is complete also after a power cut."""
    new = ledger.with_name(ledger.name + ".new")
    with new.open("w") as file:
        json.dump(history, file)
        file.flush()
        os.fsync(file.fileno())
    new.replace(ledger)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("rows", type=Path)
    parser.add_argument("--classes", type=int, required=True)
    parser.add_argument("--steps", type=int, default=1000)
    parser.add_argument("--batch", type=int, default=64)
    parser.add_argument("--noise", type=float, default=2.0, help="relative to the bound on a row's gradient")
    parser.add_argument("--epsilon", type=float, default=8.0, help="the budget of these rows, over all runs")
    parser.add_argument("--delta", type=float, default=1e-5)
    options = parser.parse_args()

    table = torch.from_numpy(np.loadtxt(options.rows, np.float32, delimiter=",", skiprows=1))
    data = TensorDataset(table[:, :-1], table[:, -1].long())
    model = nn.Linear(table.shape[1] - 1, options.classes)
    engine = PrivacyEngine(accountant="rdp")
    private, optimizer, loader = engine.make_private(
        module=model,
        optimizer=torch.optim.SGD(model.parameters(), lr=0.2),
        data_loader=DataLoader(data, options.batch, generator=secret_generator()),
        noise_multiplier=options.noise,
        max_grad_norm=1.0,
        noise_generator=secret_generator(),
    )
    # The ledger belongs to the rows and not to a checkpoint: what the other peers have seen stays spent.
    ledger = options.rows.with_name(options.rows.name + ".privacy.json")
    engine.accountant.history = [tuple(entry) for entry in json.loads(ledger.read_text())] if ledger.exists() else []
    optimizer = starling.wrap(optimizer, private, samples=len(data))

    batches = itertools.chain.from_iterable(itertools.repeat(loader))
    # own_step counts the steps that this peer really takes, so the run may skip others.
    for own_step, _ in enumerate(starling.steps(options.steps, skip=True)):
        if own_step % RESERVED_STEPS == 0:  # before these steps can reach another peer
            planned = [*engine.accountant.history, (options.noise, 1 / len(loader), RESERVED_STEPS)]
            if epsilon(planned, options.delta) > options.epsilon:
                print("the privacy budget is spent, so this site stops; raise --noise in a run on other rows")
                break
            record(ledger, planned)
        inputs, classes = next(batches)
        optimizer.zero_grad()
        loss = cross_entropy(private(inputs), classes)  # it has no noise, so it is not logged
        torch.autograd.backward(loss)
        optimizer.step()

    record(ledger, engine.accountant.history)
    steps = sum(entry[2] for entry in engine.accountant.history)
    print(f"epsilon {epsilon(engine.accountant.history, options.delta):.2f} after {steps} steps on these rows")


if __name__ == "__main__":
    main()
