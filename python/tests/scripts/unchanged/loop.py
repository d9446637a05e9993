"""A plain loop without edits. Its arguments are words that vary it, and result.json records what it has seen."""

import atexit
import itertools
import json
import os
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor

if "ranks" in sys.argv and "RANK" not in os.environ:
    launcher = ["-m", "torch.distributed.run", "--standalone", "--local-addr=127.0.0.1", "--nproc-per-node=2"]
    os.execve(sys.executable, [sys.executable, *launcher, *sys.argv], os.environ | {"GLOO_SOCKET_IFNAME": "lo"})

import torch
from torch import nn
from torch.utils.data import DataLoader, IterableDataset, TensorDataset

WORDS = set(sys.argv[1:])
ROWS = 16 * 12 + 3
EPOCHS = 20 if "lags" in WORDS else 3
torch.manual_seed(0)
X = torch.randn(ROWS, 8)
Y = X @ torch.randn(8, 2)
DATA = TensorDataset(X, Y, torch.arange(ROWS))


class Stream(IterableDataset):
    def __iter__(self):
        return (DATA[i] for i in range(ROWS))


def concatenate(samples):
    """Like the boxes of a detector, the targets have no dimension for the rows."""
    x, y, numbers = zip(*samples)
    return torch.stack(x), torch.cat(y), torch.stack(numbers)


def evaluate(loader):
    """It neither leaves the training mode nor turns the gradients off around its loop."""
    seen = []
    for *_, numbers in loader:
        seen += numbers.tolist()
    return sorted(seen)


middle = [nn.BatchNorm1d(16)] * ("batchnorm" in WORDS) + [nn.Dropout(0.2)] * ("dropout" in WORDS)
model = nn.Sequential(nn.Linear(8, 16), *middle, nn.Tanh(), nn.Linear(16, 2))
if "unpaced" in WORDS:  # its calls then stay whole, so its loader is divided although that takes no time
    model[0].register_forward_hook(lambda *_: None)
if "torchscript" in WORDS:
    model = torch.jit.script(model)
if "ranks" in WORDS:
    torch.distributed.init_process_group("gloo")
    model = nn.parallel.DistributedDataParallel(model)
    order = {"sampler": torch.utils.data.DistributedSampler(DATA)}
else:
    order = {"shuffle": "stream" not in WORDS}
size = 1 if "one-row" in WORDS else 16
forks = {"num_workers": 2, "persistent_workers": True, "multiprocessing_context": "fork"}
workers = forks if "workers" in WORDS else {}
loader = DataLoader(Stream() if "stream" in WORDS else DATA, size, collate_fn=concatenate, **order, **workers)
groups = [model[0], model[-1]] if "two-optimizers" in WORDS else [model]
kind = torch.optim.LBFGS if "lbfgs" in WORDS else torch.optim.SGD
optimizers = [kind(each.parameters(), lr=0.1) for each in groups]
plateau = torch.optim.lr_scheduler.ReduceLROnPlateau(optimizers[0], factor=0.9, patience=0)
if "accelerate" in WORDS:
    from accelerate import Accelerator

    model, loader, *optimizers = Accelerator(cpu=True).prepare(model, loader, *optimizers)
if "fabric" in WORDS:
    from lightning.fabric import Fabric

    fabric = Fabric(accelerator="cpu")
    loader = fabric.setup_dataloaders(loader)
    model, *optimizers = fabric.setup(model, *optimizers)


def batches():
    if "no-loader" in WORDS:
        return [concatenate([DATA[i] for i in range(16)])] * 13
    if "thread" in WORDS:
        return ThreadPoolExecutor(1).map(next, [iter(loader)] * 3)
    if "skips-short" in WORDS:
        return (batch for batch in loader if len(batch[0]) == size)
    if "leaves-at-short" in WORDS:
        return itertools.takewhile(lambda batch: len(batch[0]) == size, loader)
    if "breaks" in WORDS:
        return (batch for batch, _ in zip(loader, range(3)))
    if "limits" in WORDS:
        return (batch for i, batch in enumerate(loader) if i < 3)
    if "two-loaders" in WORDS:
        return (first for first, _ in zip(loader, DataLoader(DATA, 16)))
    return itertools.islice(endless, 13) if "cycle" in WORDS else loader


def differentiate(x, y):
    errors = (model(x).flatten() - y).square()
    loss = errors.sum() / 32 if "sum" in WORDS else errors.mean()
    loss.backward()
    return loss


def update():
    for p in model.parameters():
        p.data -= 0.1 * p.grad


if os.path.exists("died"):
    atexit.register(lambda: open("../../returned", "w").close())
views = list(model.state_dict().values())  # as a moving average may keep them
endless = itertools.cycle(loader)
trained, sums = [], []
count = 0
for epoch in range(EPOCHS):
    for x, y, numbers in batches():
        count += 1
        if count == (20 if "dies" in WORDS else 30 if "dies-late" in WORDS else 0) and "peer-1" in os.getcwd():
            open("died", "w").close()
            os.kill(os.getpid(), signal.SIGKILL)
        if "dies" in WORDS and count > 20 and not os.path.exists("../../returned"):  # the run must outlast the restart
            time.sleep(1.5)
        if "lags" in WORDS and count == 10 and "peer-1" in os.getcwd():  # until the other has left its sums behind
            while not os.path.exists("../../ahead"):
                time.sleep(0.01)
        if "lags" in WORDS and count == 200 and "peer-2" in os.getcwd():
            open("../../ahead", "w").close()
        trained += numbers.tolist()
        if "STARLING_SOCKET" in os.environ and "unpaced" not in WORDS:  # so that every peer gets a portion
            time.sleep(0.003 * len(numbers))
        if "lbfgs" in WORDS:
            optimizers[0].step(lambda x=x, y=y: differentiate(x, y))
        for optimizer in optimizers if "alternates" in WORDS else optimizers[:1]:
            loss = differentiate(x, y)
            if "accumulates" in WORDS and count % (epoch + 1):
                continue
            for p in model.parameters():
                p.grad.clamp_(-0.3, 0.3)
            for each in [optimizer] if "alternates" in WORDS else optimizers:
                update() if "no-optimizer" in WORDS else each.step()
            model.zero_grad()
            sums.append(sum(p.sum().item() for p in model.parameters()))
            if "plateau" in WORDS:
                plateau.step(loss.item())

result = {"trained": trained, "sums": sums, "weights": torch.cat([t.flatten() for t in views]).tolist()}
result["evaluated"] = evaluate(loader)
with torch.no_grad():
    result["loss"] = (getattr(model, "module", model).eval()(X) - Y).square().mean().item()
if os.environ.get("RANK", "0") == "0":
    with open("result.json", "w") as file:
        json.dump(result, file)
