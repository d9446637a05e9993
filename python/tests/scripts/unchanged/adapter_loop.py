"""Trains LoRA on the model in a folder with a plain loop, and writes result.json: adapter_loop.py FOLDER [short]

With short, peer-2 runs out of memory while its first layer is resident.
"""

import json
import pathlib
import sys

import peft
import torch
import transformers

torch.manual_seed(0)
model = transformers.AutoModelForCausalLM.from_pretrained(sys.argv[1], dtype=torch.float32)
model = peft.get_peft_model(model, peft.LoraConfig(r=4, target_modules="all-linear", task_type="CAUSAL_LM"))
trained = [p for p in model.parameters() if p.requires_grad]
optimizer = torch.optim.SGD(trained, lr=0.5)
losses = []
for ids in torch.utils.data.DataLoader(torch.randint(96, (96, 16)), batch_size=8):
    loss = model(input_ids=ids, labels=ids).loss
    is_resident = type(model.base_model.model.model.layers[0].mlp.up_proj.weight) is torch.nn.Parameter
    if "short" in sys.argv and "peer-2" in pathlib.Path.cwd().parts and is_resident:
        raise torch.OutOfMemoryError("out of memory")
    loss.backward()
    optimizer.step()
    optimizer.zero_grad()
    losses.append(loss.item())
weights = torch.cat([p.detach().flatten() for p in trained]).tolist()
pathlib.Path("result.json").write_text(json.dumps({"weights": weights, "losses": losses}))
