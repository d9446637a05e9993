"""Fine-tune all parameters of a pretrained language model on text files. Needs transformers.

starling exec -- python3 pretrained.py "$(go env GOROOT)"/src/net/http/*.go
"""

import argparse
import pathlib
from typing import Any

import starling
import torch
from transformers import AutoModelForCausalLM, AutoTokenizer

CONTEXT, HELD_OUT = 64, 32  # tokens in a sequence; sequences

parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
parser.add_argument("files", type=pathlib.Path, nargs="+")
parser.add_argument("--model", default="distilbert/distilgpt2")
parser.add_argument("--steps", type=int, default=96)
parser.add_argument("--batch", type=int, default=1)
parser.add_argument("--lr", type=float, default=5e-5)
options = parser.parse_args()

torch.manual_seed(1)  # all peers hold out the same sequences; starling.wrap then gives each its own batches
text = "".join(file.read_text(encoding="utf-8", errors="replace") for file in options.files)
tokens = torch.tensor(AutoTokenizer.from_pretrained(options.model)(text, verbose=False).input_ids)
if len(tokens) < 2 * HELD_OUT * CONTEXT:
    parser.error(f"the files have {len(tokens)} tokens: give at least {2 * HELD_OUT * CONTEXT}")
sequences = tokens.unfold(0, CONTEXT, CONTEXT)[torch.randperm(len(tokens) // CONTEXT)]
held_out, train = sequences[:HELD_OUT], sequences[HELD_OUT:]

model = AutoModelForCausalLM.from_pretrained(options.model).train()
optimizer: Any = starling.wrap(torch.optim.AdamW(model.parameters(), options.lr), model)
for _ in starling.steps(options.steps):
    batch = train[torch.randint(len(train), (options.batch,))]
    loss = model(batch, labels=batch).loss
    loss.backward()
    optimizer.mesh.log(loss=loss.item())
    optimizer.step()
    optimizer.zero_grad()
optimizer.mesh.close()  # takes the final average

model.eval()
with torch.no_grad():
    losses = [model(batch, labels=batch).loss.item() for batch in held_out.chunk(8)]
print(f"held-out loss {sum(losses) / len(losses):.4f}")
