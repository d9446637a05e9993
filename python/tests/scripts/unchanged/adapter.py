"""Trains LoRA on the model in a folder, merges it, and writes result.json: adapter.py FOLDER WORD...

4bit      quantises the base
full      trains all weights
compiled  uses torch.compile
short     runs out of memory once, in a backward pass of peer-2
dies      ends its first process in the third step
"""

import json
import os
import pathlib
import sys

import peft
import torch
import transformers

folder, *words = sys.argv[1:]
transformers.set_seed(0)
quantization = transformers.BitsAndBytesConfig(load_in_4bit=True) if "4bit" in words else None
model = transformers.AutoModelForCausalLM.from_pretrained(folder, dtype=torch.float32, quantization_config=quantization)
first_layer = model.model.layers[1]
if "full" not in words:
    model = peft.get_peft_model(model, peft.LoraConfig(r=4, target_modules="all-linear", task_type="CAUSAL_LM"))
rows = [{"input_ids": row, "labels": row} for row in torch.randint(96, (64, 16))]
passes = []


def in_backward_pass(*_):
    passes.append(None)
    if "short" in words and "peer-2" in pathlib.Path.cwd().parts and len(passes) == 8:
        raise torch.OutOfMemoryError("out of memory")


class Dies(transformers.TrainerCallback):
    def on_step_end(self, args, state, control, **_):
        marker = pathlib.Path(folder).with_name("died")
        if "dies" in words and state.global_step == 3 and not marker.exists():
            marker.touch()
            os._exit(9)


if "short" in words:
    first_layer.mlp.register_full_backward_hook(in_backward_pass)
settings = transformers.TrainingArguments(
    "out", num_train_epochs=1, per_device_train_batch_size=4, gradient_accumulation_steps=2, learning_rate=0.5,
    optim="sgd", logging_steps=1, eval_strategy="epoch", save_strategy="no", report_to=[],
    disable_tqdm=True, torch_compile_backend="eager" if "compiled" in words else None,
)  # fmt: skip
trainer = transformers.Trainer(model, settings, train_dataset=rows, eval_dataset=rows[:16], callbacks=[Dies()])
trainer.train()
losses = [entry.get("loss", entry.get("eval_loss")) for entry in trainer.state.log_history[:-1]]
weights = torch.cat([p.detach().flatten() for p in model.parameters() if p.requires_grad]).tolist()
model.merge_and_unload().save_pretrained("merged")
pathlib.Path("result.json").write_text(json.dumps({"weights": weights, "losses": losses}))
