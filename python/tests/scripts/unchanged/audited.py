"""A small regression whose hosts may differ. The first word is the loop, and NAME:WHAT gives a peer a difference."""

import json
import pathlib
import sys
import time

import torch
from torch import nn

LOOP, *WORDS = sys.argv[1:]
NAME = pathlib.Path.cwd().parent.name
OWN = {word.rpartition(":")[2] for word in WORDS if word.rpartition(":")[0] in ("", NAME)}
STEPS, ROWS, MICRO_BATCHES, FAULT_FROM = 24, 4, 2, 8
steps = 0


class Data(torch.utils.data.Dataset):
    def __init__(self):
        self.x = torch.randn(STEPS * ROWS * MICRO_BATCHES, 8)
        self.y = self.x.sum(1).tanh()
        self.random = torch.Generator()
        self.random.seed()

    def __len__(self):
        return len(self.x)

    def __getitem__(self, i):
        if "late" in OWN and steps == 1:  # a plain loop has attached by then
            OWN.remove("late")
            time.sleep(8)
        noise = torch.randn(8, generator=self.random) / 10 if "augments" in OWN else 0
        return {"x": self.x[i] + noise, "labels": self.y[i]}


def collate(samples):
    batch = torch.utils.data.default_collate(samples)
    return {**batch, "x": batch["x"].clamp(-0.5, 0.5)} if "collator" in OWN else batch


class Net(nn.Module):
    def __init__(self):
        super().__init__()
        activation = nn.Tanh() if "tanh" in OWN else nn.Sigmoid() if "sigmoid" in OWN else nn.GELU()
        norm = nn.BatchNorm1d(32) if "batchnorm" in OWN else nn.Identity()
        self.body = nn.Sequential(nn.Linear(8, 32), norm, activation, nn.Dropout(0.2 if "dropout" in OWN else 0.0))
        self.head = nn.Linear(32, 1)

    def forward(self, x, labels):
        time.sleep(0.005 * len(x) * NAME.startswith("peer"))
        with torch.autocast("cpu", torch.bfloat16, enabled="bfloat16" in OWN):
            hidden = self.body(x)
            if "noise" in OWN and steps >= FAULT_FROM:
                hidden.register_hook(lambda gradient: gradient + 10 * torch.randn_like(gradient))
            output = self.head(hidden)[:, 0]
        return {"loss": (output.float() - labels).square().mean()}


def count_step(*_):
    global steps
    steps += 1


def step(batches):
    for batch in batches:
        scaler.scale(model(**batch)["loss"] / MICRO_BATCHES).backward()
    scaler.step(optimizer)
    scaler.update()
    optimizer.zero_grad()


torch.manual_seed(0)
data = Data()
torch.manual_seed("weights" in OWN)
model = Net()
torch.manual_seed(0)
optimizer = torch.optim.SGD(model.parameters(), 0.05, momentum=0.9 * ("momentum" in OWN))
optimizer.register_step_post_hook(count_step)
scaler = torch.amp.GradScaler("cpu", enabled="scaler" in OWN)
loader = torch.utils.data.DataLoader(data, ROWS, collate_fn=collate)

if LOOP == "trainer":
    import transformers

    options = {"per_device_train_batch_size": ROWS, "gradient_accumulation_steps": MICRO_BATCHES, "max_steps": STEPS}
    arguments = transformers.TrainingArguments("out", save_strategy="no", report_to=[], use_cpu=True, **options)
    transformers.Trainer(model, arguments, collate, data, optimizers=(optimizer, None)).train()
elif LOOP in ("declared", "plain"):
    if LOOP == "declared":  # so that its loader is divided
        model.head.register_forward_hook(lambda *_: None)
    for whole in torch.utils.data.DataLoader(data, ROWS * MICRO_BATCHES, collate_fn=collate):
        step([whole])
else:
    star = __import__("starling")  # under its own name, the other loops would count as edited
    optimizer = star.wrap(optimizer, model)
    for _ in star.steps(STEPS):
        step(star.accumulate(MICRO_BATCHES, loader))

weights = torch.cat([p.detach().flatten() for p in model.parameters()])
pathlib.Path("result.json").write_text(json.dumps({"weights": weights.tolist()}))
