"""Trains a small network for one epoch with the Hugging Face Trainer: finetune.py STEPS SECONDS_PER_ROW

Beside the network, the model has a tally with one parameter for each sample. Training a sample adds 1 to its parameter.
"""

import sys
import time

import torch
from transformers import Trainer, TrainerCallback, TrainingArguments, set_seed

STEPS, SECONDS_PER_ROW = int(sys.argv[1]), float(sys.argv[2])
ROWS, MICRO_BATCHES = 4, 4
SAMPLES = STEPS * ROWS * MICRO_BATCHES


class Samples(torch.utils.data.Dataset):
    def __init__(self, count):
        self.x = torch.randn(count, 8)

    def __len__(self):
        return len(self.x)

    def __getitem__(self, i):
        return {"sample": i, "x": self.x[i], "labels": self.x[i].sum().sin()}


class Model(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.network = torch.nn.Sequential(torch.nn.Linear(8, 32), torch.nn.Tanh(), torch.nn.Linear(32, 1))
        self.tally = torch.nn.Parameter(torch.zeros(SAMPLES))

    def forward(self, sample, x, labels):
        time.sleep(SECONDS_PER_ROW * len(x) * (1 if self.training else 0.1))
        prediction = self.network(x).squeeze(1)
        tally = self.tally[sample]
        zero = tally.detach() - tally  # its gradient is -1
        return {"loss": ((prediction - labels).square() + zero).mean(), "logits": prediction}


class Progress(TrainerCallback):
    def on_log(self, args, state, control, **kwargs):
        sys.stdout.write(f"reached step {state.global_step}\n")  # one write, so that no progress bar divides it
        sys.stdout.flush()


torch.set_num_threads(1)  # all hosts share the cores of one machine
set_seed(1)
model = Model()
optimizer = torch.optim.SGD(
    [
        {"params": model.network.parameters(), "lr": 0.003, "momentum": 0.9},
        {"params": [model.tally], "lr": ROWS * MICRO_BATCHES},
    ]
)
schedule = torch.optim.lr_scheduler.LambdaLR(optimizer, [lambda step: 1 - step / STEPS, lambda step: 1])
arguments = TrainingArguments(
    output_dir="out",
    num_train_epochs=1,
    per_device_train_batch_size=ROWS,
    gradient_accumulation_steps=MICRO_BATCHES,
    max_grad_norm=0,
    logging_steps=5,
    eval_strategy="steps",
    eval_steps=40,
    save_steps=25,
    save_total_limit=2,
    use_cpu=True,
)
trainer = Trainer(
    model,
    arguments,
    train_dataset=Samples(SAMPLES),
    eval_dataset=Samples(64),
    optimizers=(optimizer, schedule),
    callbacks=[Progress()],
)
trainer.train()
trainer.save_model()
trainer.save_state()
