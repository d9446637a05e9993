"""An ordinary LoRA fine-tune with the Trainer. It writes its adapter, its first adapter and result.json to out/."""

from __future__ import annotations

import argparse
import json
import os
import resource
import tempfile
import time
from pathlib import Path
from typing import Any


def enter_cgroup(parent: Path, limit: int) -> None:
    """Put this process into a new cgroup with a limit on its memory, which includes the page cache that it fills."""
    (group := parent / str(os.getpid())).mkdir()
    for name, value in ("memory.max", limit), ("memory.limit_in_bytes", limit), ("cgroup.procs", os.getpid()):
        if (group / name).exists():
            (group / name).write_text(str(value))


def train(args: argparse.Namespace) -> None:
    import peft
    import torch
    import transformers
    from safetensors.torch import save_file

    transformers.set_seed(0)
    four_bits: Any = transformers.BitsAndBytesConfig
    quantization = four_bits(load_in_4bit=True, bnb_4bit_quant_type="nf4") if args.four_bits else None
    base = transformers.AutoModelForCausalLM.from_pretrained(
        args.model, dtype=torch.float32, quantization_config=quantization
    )
    model = peft.get_peft_model(base, peft.LoraConfig(r=8, target_modules="all-linear", task_type="CAUSAL_LM"))
    first = {name: t.clone() for name, t in peft.get_peft_model_state_dict(model).items()}
    ids = torch.randint(256, (4 * args.steps, args.tokens), generator=torch.Generator().manual_seed(0))
    ends: list[float] = []

    class Clock(transformers.TrainerCallback):
        def on_step_end(self, *_: Any, **__: Any) -> None:
            ends.append(time.monotonic())
            if len(ends) == 2 and args.victim and args.victim in Path.cwd().parts:
                os.killpg(0, 9)

    settings = transformers.TrainingArguments(
        "out",
        max_steps=args.steps,
        per_device_train_batch_size=1,
        gradient_accumulation_steps=args.micro_batches,
        learning_rate=5e-4,
        gradient_checkpointing=True,
        logging_steps=1,
        save_strategy="no",
        report_to=[],
        disable_tqdm=True,
    )
    rows = [{"input_ids": row, "labels": row} for row in ids]
    trainer = transformers.Trainer(model, settings, train_dataset=rows, callbacks=[Clock()])
    trainer.train()
    trainer.save_model()
    if args.merge:
        with tempfile.TemporaryDirectory() as folder:
            model.merge_and_unload().save_pretrained(folder)
    save_file(first, "out/first.safetensors")
    peak = 1024 * resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    losses = [entry["loss"] for entry in trainer.state.log_history if "loss" in entry]
    Path("out/result.json").write_text(json.dumps({"ends": ends, "peak": peak, "losses": losses}))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("model")
    parser.add_argument("--steps", type=int, default=6)
    parser.add_argument("--tokens", type=int, default=128)
    parser.add_argument("--micro-batches", type=int, default=2)
    parser.add_argument("--four-bits", action="store_true")
    parser.add_argument("--merge", action="store_true", help="also merge the adapter, and save the whole model")
    parser.add_argument("--victim", help="the peer that is killed after its second step")
    parser.add_argument("--cgroup", type=Path)
    parser.add_argument("--cap", type=int, help="bytes")
    options = parser.parse_args()
    if options.cap:
        enter_cgroup(options.cgroup, options.cap)
    train(options)
