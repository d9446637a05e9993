"""A network that knows handwritten digits learns clothes: all but its last layer is frozen.

python3 mnist.py MNIST_FOLDER --save digits.pt
starling exec -- python3 finetune.py digits.pt /usr/share/datasets/fashion-mnist

Frozen tensors never leave a peer, so all peers need the same file.
"""

from __future__ import annotations

import argparse
import pathlib

import starling
import torch
from mnist import accuracy, network, read
from torch.nn.functional import cross_entropy
from torch.utils.data import DataLoader


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("start", type=pathlib.Path, help="what mnist.py has saved")
    parser.add_argument("data", type=pathlib.Path, help="folder of the four .gz files")
    parser.add_argument("--epochs", type=int, default=1)
    parser.add_argument("--batch", type=int, default=64)
    options = parser.parse_args()

    train, test = read(options.data, "train"), read(options.data, "t10k")
    model = network()
    model.load_state_dict(torch.load(options.start, weights_only=True))
    model.requires_grad_(False).eval()
    head = model[-1].requires_grad_(True)
    optimizer = starling.wrap(torch.optim.SGD(head.parameters(), lr=0.02), model)
    loader = DataLoader(train, options.batch, sampler=starling.DistributedSampler(train))

    for epoch in starling.epochs(options.epochs, loader):
        for images, labels in loader:
            optimizer.zero_grad()
            loss = cross_entropy(model(images), labels)
            loss.backward()
            optimizer.mesh.log(loss=loss.item())
            optimizer.step()
        print(f"epoch {epoch + 1}  accuracy {accuracy(model, test):.3f}", flush=True)


if __name__ == "__main__":
    main()
