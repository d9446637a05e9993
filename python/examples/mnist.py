"""A convolutional network with batch normalisation for MNIST or Fashion-MNIST.

starling exec -- python3 mnist.py /usr/share/datasets/fashion-mnist
"""

import argparse
import gzip
import pathlib

import numpy as np
import starling
import torch
from torch import nn
from torch.nn.functional import cross_entropy
from torch.utils.data import DataLoader, TensorDataset


def read(folder: pathlib.Path, part: str) -> TensorDataset:
    """Read images and labels; part is train or t10k."""

    def numbers(name: str, header: int) -> torch.Tensor:
        raw = gzip.decompress((folder / f"{part}-{name}-ubyte.gz").read_bytes())
        return torch.from_numpy(np.frombuffer(raw, np.uint8, offset=header).copy())

    images = numbers("images-idx3", 16).view(-1, 1, 28, 28).float() / 255
    return TensorDataset(images, numbers("labels-idx1", 8).long())


def network() -> nn.Module:
    return nn.Sequential(
        *(nn.Conv2d(1, 8, 3, stride=2, padding=1), nn.BatchNorm2d(8), nn.ReLU()),
        *(nn.Conv2d(8, 16, 3, stride=2, padding=1), nn.BatchNorm2d(16), nn.ReLU()),
        *(nn.Flatten(), nn.Linear(16 * 7 * 7, 10)),
    )


@torch.no_grad()
def accuracy(model: nn.Module, data: TensorDataset) -> float:
    training = model.training
    images, labels = data.tensors
    right = (model.eval()(images).argmax(1) == labels).float().mean().item()
    model.train(training)
    return right


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("data", type=pathlib.Path, help="folder of the four .gz files")
    parser.add_argument("--epochs", type=int, default=3)
    parser.add_argument("--batch", type=int, default=64)
    parser.add_argument("--save", type=pathlib.Path, help="file for the parameters")
    options = parser.parse_args()

    train, test = read(options.data, "train"), read(options.data, "t10k")
    model = network()
    optimizer = torch.optim.SGD(model.parameters(), lr=0.02, momentum=0.9)
    optimizer = starling.wrap(optimizer, model)  # the line that joins the mesh
    loader = DataLoader(train, options.batch, sampler=starling.DistributedSampler(train))

    for epoch in starling.epochs(options.epochs, loader):
        for images, labels in loader:
            optimizer.zero_grad()
            loss = cross_entropy(model(images), labels)
            loss.backward()
            optimizer.mesh.log(loss=loss.item())
            optimizer.step()
        print(f"epoch {epoch + 1}  accuracy {accuracy(model, test):.3f}", flush=True)
    if options.save:
        torch.save(model.state_dict(), options.save)


if __name__ == "__main__":
    main()
