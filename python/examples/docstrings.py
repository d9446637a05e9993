"""Fine-tune MiniLM with LoRA to tell from a docstring which package of Python's library it belongs to.

python3 docstrings.py

This ordinary script for the Hugging Face Trainer needs transformers, accelerate and peft, and downloads 90 MB.
"""

from __future__ import annotations

import ast
import json
import random
import sysconfig
from pathlib import Path
from typing import Any

import peft
import torch
import transformers

MODEL = "sentence-transformers/all-MiniLM-L6-v2"
PACKAGES = ["asyncio", "email", "http", "importlib", "logging", "unittest", "urllib", "xml"]
DATA = Path("docstrings.json")
HELD_OUT = 200  # rows


def docstrings(package: str) -> list[str]:
    """Return the docstrings of a package's classes and functions."""
    found = set()
    for file in Path(sysconfig.get_path("stdlib"), package).rglob("*.py"):
        for node in ast.walk(ast.parse(file.read_bytes())):
            if isinstance(node, (ast.ClassDef, ast.FunctionDef)) and (text := ast.get_docstring(node)):
                found.add(" ".join(text.split()))
    return sorted(found)


def load_rows() -> list[dict[str, Any]]:
    """Return the rows of the data file. The first run writes it."""
    if not DATA.exists():
        rows = [(text, label) for label, package in enumerate(PACKAGES) for text in docstrings(package)]
        random.Random(0).shuffle(rows)
        DATA.write_text(json.dumps(rows))
    tokenizer = transformers.AutoTokenizer.from_pretrained(MODEL)
    return [
        {**tokenizer(text, padding="max_length", truncation=True, max_length=48), "label": label}
        for text, label in json.loads(DATA.read_text())
    ]


def build_trainer(**options: Any) -> transformers.Trainer:
    """Return the Trainer. The options replace its arguments."""
    transformers.set_seed(0)
    rows = load_rows()
    base = transformers.AutoModelForSequenceClassification.from_pretrained(
        MODEL, num_labels=len(PACKAGES), hidden_dropout_prob=0.0, attention_probs_dropout_prob=0.0
    )
    base.accepts_loss_kwargs = False  # its loss is the mean of one micro-batch, so the Trainer must scale it
    adapters = peft.LoraConfig(task_type="SEQ_CLS", r=8, lora_alpha=16, target_modules="all-linear")
    defaults = {
        "max_steps": 60,
        "warmup_steps": 6,
        "learning_rate": 3e-3,
        "per_device_train_batch_size": 8,
        "gradient_accumulation_steps": 4,
        "logging_steps": 20,
        "save_strategy": "no",
        "disable_tqdm": True,
        "report_to": "none",
        "use_cpu": True,
    }
    return transformers.Trainer(
        peft.get_peft_model(base, adapters),
        transformers.TrainingArguments("out", **{**defaults, **options}),
        train_dataset=rows[HELD_OUT:],
        eval_dataset=rows[:HELD_OUT],
        compute_metrics=lambda scores: {"accuracy": (scores.predictions.argmax(1) == scores.label_ids).mean()},
    )


def main() -> None:
    torch.set_num_threads(1)  # one core stands for one machine
    trainer = build_trainer()
    seconds = trainer.train().metrics["train_runtime"]
    trainer.save_model()
    scores = trainer.evaluate()
    print(f"held-out loss {scores['eval_loss']:.3f}, accuracy {scores['eval_accuracy']:.3f}, after {seconds:.0f} s")


if __name__ == "__main__":
    main()
