"""Two processes of DistributedDataParallel that accumulate: replicas.py lightning | accelerate"""

import json
import os
import sys
import time

if "RANK" not in os.environ:
    launcher = ["-m", "torch.distributed.run", "--standalone", "--local-addr=127.0.0.1", "--nproc-per-node=2"]
    os.execve(sys.executable, [sys.executable, *launcher, *sys.argv], os.environ | {"GLOO_SOCKET_IFNAME": "lo"})

import torch
from torch.utils.data import DataLoader, TensorDataset

torch.manual_seed(0)
X = torch.randn(384, 8)
loader = DataLoader(TensorDataset(X, X @ torch.randn(8, 2)), 4)
model = torch.nn.Linear(8, 2)
optimizer = torch.optim.SGD(model.parameters(), 0.05, momentum=0.5)
trained = []


def loss_of(net, x, y):
    trained.extend(x[:, 0].tolist())
    time.sleep(0.1 * ("STARLING_SOCKET" in os.environ))  # so that every peer gets a portion
    return (net(x) - y).square().mean()


if sys.argv[1] == "lightning":
    import lightning

    class Net(lightning.LightningModule):
        def training_step(self, batch, _):
            return loss_of(self.model, *batch)

        def configure_optimizers(self):
            return optimizer

    net = Net()
    net.model = model
    quiet = {"logger": False, "enable_checkpointing": False, "enable_progress_bar": False}
    options = {"accelerator": "cpu", "devices": 2, "strategy": "ddp", "accumulate_grad_batches": 4}
    lightning.Trainer(max_epochs=2, gradient_clip_val=1, **options, **quiet).fit(net, loader)
else:
    from accelerate import Accelerator

    accelerator = Accelerator(cpu=True, gradient_accumulation_steps=4)
    net, optimizer, loader = accelerator.prepare(model, optimizer, loader)
    for _ in range(2):
        for x, y in loader:
            with accelerator.accumulate(net):
                accelerator.backward(loss_of(net, x, y))
                optimizer.step()
                optimizer.zero_grad()

if os.environ["RANK"] == "0":
    with open("result.json", "w") as file:
        json.dump({"weights": model.weight.flatten().tolist(), "trained": trained}, file)
