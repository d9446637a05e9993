"""A loop that accumulates, in a process group. Its arguments are words that vary it.

It uses lightning, accelerate or, without either word, only PyTorch. A word such as peer-2=1 gives that peer another
number of processes than two. A run without Starling counts as peer-1.
"""

import json
import os
import re
import sys
import time
from importlib import import_module

WORDS = set(sys.argv[1:])
PEER = [*re.findall(r"peer-\d+", os.getcwd()), "peer-1"][0]
RANKS = next((count for count in (1, 4) if f"{PEER}={count}" in WORDS), 2)
os.environ.update(DS_ACCELERATOR="cpu", TORCHDYNAMO_DISABLE="1", GLOO_SOCKET_IFNAME="lo")
if "RANK" not in os.environ:
    launcher = ["-m", "torch.distributed.run", "--standalone", "--local-addr=127.0.0.1", f"--nproc-per-node={RANKS}"]
    os.execv(sys.executable, [sys.executable, *launcher, *sys.argv])

import torch  # noqa: E402 (the process that starts the ranks needs none of these)
from torch.utils.data import DataLoader, DistributedSampler, TensorDataset  # noqa: E402

ACCUMULATION = 4
torch.manual_seed(0)
X = torch.randn(384, 8)
data = TensorDataset(X, X @ torch.randn(8, 2))
loader = DataLoader(data, 4)
model = torch.nn.Linear(8, 2)
trained = []


def create_optimizer():
    return torch.optim.SGD(model.parameters(), 0.05, momentum=0.5)


def shard():
    from torch.distributed.fsdp import fully_shard

    fully_shard(model, mesh=torch.distributed.init_device_mesh("cpu", (RANKS,)))


def zero_configuration():
    import_module("deepspeed.comm.torch").build_shm_op = lambda: None  # it needs a compiler
    return {
        "zero_optimization": {"stage": next((n for n in (0, 1) if f"zero{n}" in WORDS), 2), "reduce_bucket_size": 100},
        "zero_allow_untested_optimizer": True,
        "bf16": {"enabled": "bfloat16" in WORDS},
        "gradient_clipping": 1.0,
        "gradient_accumulation_steps": ACCUMULATION,
        "train_micro_batch_size_per_gpu": 4,
    }


def loss_of(net, x, y):
    trained.extend(x[:, 0].tolist())
    time.sleep(0.025 * len(x) * ("STARLING_SOCKET" in os.environ))  # so that every peer gets a portion
    return (net(x.to(model.weight.dtype)) - y).square().mean()


def with_lightning():
    import lightning
    from lightning.pytorch.strategies import ModelParallelStrategy

    class Net(lightning.LightningModule):
        def configure_model(self):
            if "fsdp" in WORDS:
                shard()

        def training_step(self, batch, _):
            return loss_of(self.model, *batch)

        def configure_optimizers(self):
            return create_optimizer()

    net = Net()
    net.model = model
    quiet = {"logger": False, "enable_checkpointing": False, "enable_progress_bar": False}
    strategy = {"strategy": "ddp", "gradient_clip_val": 1}
    if "fsdp" in WORDS:
        strategy = {"strategy": ModelParallelStrategy(RANKS, 1)}
    options = {"accelerator": "cpu", "devices": RANKS, "accumulate_grad_batches": ACCUMULATION}
    lightning.Trainer(max_epochs=2, **options, **strategy, **quiet).fit(net, loader)


def with_accelerate():
    from accelerate import Accelerator, DeepSpeedPlugin, DistributedType, PartialState

    options = {"cpu": True}
    if "deepspeed" in WORDS:
        PartialState._prepare_backend = lambda *_, **__: ("gloo", DistributedType.MULTI_CPU)
        options = {"deepspeed_plugin": DeepSpeedPlugin(zero_configuration())}
    accelerator = Accelerator(gradient_accumulation_steps=ACCUMULATION, **options)
    if "fsdp" in WORDS:  # accelerate refuses FSDP on the CPU
        shard()
        accelerator.prepare_model = lambda model, *_, **__: accelerator._models.append(model) or model
    net, optimizer, batches = accelerator.prepare(model, create_optimizer(), loader)
    for _ in range(2):
        for x, y in batches:
            with accelerator.accumulate(net):
                accelerator.backward(loss_of(net, x, y))
                optimizer.step()
                optimizer.zero_grad()


def with_engine():
    import deepspeed

    config = zero_configuration()
    deepspeed.init_distributed("gloo")
    engine, *_ = deepspeed.initialize(model=model, optimizer=create_optimizer(), config=config)
    for _ in range(2):
        for x, y in DataLoader(data, 4, sampler=DistributedSampler(data)):
            engine.backward(loss_of(engine, x, y))
            engine.step()


def with_fsdp():
    torch.distributed.init_process_group("gloo")
    shard()
    optimizer = create_optimizer()
    for _ in range(2):
        for number, (x, y) in enumerate(DataLoader(data, 4, sampler=DistributedSampler(data)), 1):
            model.set_requires_gradient_sync(number % ACCUMULATION == 0)
            loss_of(model, x, y).backward()
            if number % ACCUMULATION == 0:
                torch.nn.utils.clip_grad_norm_(model.parameters(), 1)
                optimizer.step()
                optimizer.zero_grad()


if "lightning" in WORDS:
    with_lightning()
elif "accelerate" in WORDS:
    with_accelerate()
elif "deepspeed" in WORDS:
    with_engine()
else:
    with_fsdp()

weight = getattr(model.weight, "full_tensor", model.weight.detach)()
if os.environ["RANK"] == "0":
    with open("result.json", "w") as file:
        json.dump({"weights": weight.flatten().tolist(), "trained": trained}, file)
