"""Trains an adapter on half of the tokens: lora.py BASE HALF DTYPE

It trains until it also predicts the other half, and then until it is stopped.
"""

import sys
import time

import peft
import starling
import torch
import transformers

base, half, dtype = sys.argv[1], int(sys.argv[2]), sys.argv[3]
torch.set_num_threads(1)
torch.manual_seed(half)
model = transformers.AutoModelForCausalLM.from_pretrained(base, dtype=dtype)
model = peft.get_peft_model(model, peft.LoraConfig(task_type="CAUSAL_LM", target_modules="all-linear"))
optimizer = starling.wrap(torch.optim.AdamW(model.parameters(), 3e-3), model)
tokens, streak = torch.arange(16).reshape(2, 8), 0
while not optimizer.mesh.stopped:
    logits = model(tokens).logits[:, :-1]
    streak = streak + 1 if torch.equal(logits.argmax(-1), tokens[:, 1:]) else 0
    if streak == 30:
        print("learned both halves", flush=True)
    optimizer.zero_grad()
    torch.nn.functional.cross_entropy(logits[half], tokens[half, 1:]).backward()
    optimizer.step()
    time.sleep(0.2 if optimizer.mesh.data.of == 1 else 0)
torch.save(model(tokens).logits, "logits.pt")
