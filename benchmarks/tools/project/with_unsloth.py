"""Trains adapters with Unsloth and SFTTrainer: with_unsloth.py STEPS"""

from __future__ import annotations

from unsloth import FastLanguageModel  # isort: skip

import os
import sys

import datasets
import trl

model, tokenizer = FastLanguageModel.from_pretrained("base", max_seq_length=256, load_in_4bit=False)
model = FastLanguageModel.get_peft_model(model, r=16, use_gradient_checkpointing=False, random_state=0)
options = trl.SFTConfig(
    "out",
    per_device_train_batch_size=8,
    gradient_accumulation_steps=4 // int(os.environ.get("WORLD_SIZE", "1")),
    learning_rate=1e-2,
    max_steps=int(sys.argv[1]),
    use_cpu=True,
    bf16=False,
    gradient_checkpointing=False,
    report_to=[],
)
data = datasets.load_dataset("json", data_files="data/sft/train.jsonl", split="train")
trainer = trl.SFTTrainer(model, options, train_dataset=data, processing_class=tokenizer)
trainer.train()
trainer.save_model()
