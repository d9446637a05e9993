"""Trains the model of tallied.py for one epoch in a plain PyTorch loop, and writes a log in the Trainer's format."""

import json
from pathlib import Path

import tallied
import torch

model, optimizer, schedule = tallied.load()
model.train()
loader = torch.utils.data.DataLoader(tallied.Samples(tallied.SAMPLES), tallied.BATCH, shuffle=True)
history = []
for step, batch in enumerate(loader, 1):
    trained = int((model.tally.weight > 0.5).sum()) // tallied.BATCH  # the steps that the model holds
    loss = model(**batch)["loss"]
    loss.backward()
    optimizer.step()
    optimizer.zero_grad()
    schedule.step()
    if step % 5 == 0 or step == tallied.STEPS:
        history.append({"step": step, "loss": loss.item(), "ahead": trained != step - 1})
        tallied.report(step)
model.save_pretrained("out")
Path("out/trainer_state.json").write_text(json.dumps({"log_history": history}))
