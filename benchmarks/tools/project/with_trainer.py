"""Trains with the Hugging Face Trainer: with_trainer.py ranks | zero

With ranks, the first host starts two processes, as it would with two GPUs. With zero, every host uses ZeRO-2.
"""

from __future__ import annotations

import os
import sys
from importlib import import_module
from typing import Any

USES_ZERO = sys.argv[1] == "zero"
RANKS = 1 if USES_ZERO or "peer-2" in os.getcwd() else 2
os.environ.update(DS_ACCELERATOR="cpu", TORCHDYNAMO_DISABLE="1", GLOO_SOCKET_IFNAME="lo")
if "RANK" not in os.environ and (USES_ZERO or RANKS > 1):
    launcher = ["-m", "torch.distributed.run", "--standalone", "--local-addr=127.0.0.1", f"--nproc-per-node={RANKS}"]
    os.execv(sys.executable, [sys.executable, *launcher, *sys.argv])


def deepspeed_options() -> dict[str, Any]:
    """Let DeepSpeed run without a GPU or a compiler."""
    from accelerate import DistributedType, PartialState

    vars(import_module("deepspeed.comm.torch"))["build_shm_op"] = lambda: None
    PartialState._prepare_backend = lambda *_, **__: ("gloo", DistributedType.MULTI_CPU)
    automatic = dict.fromkeys(
        ["train_micro_batch_size_per_gpu", "gradient_accumulation_steps", "gradient_clipping"], "auto"
    )
    return {"deepspeed": {"zero_optimization": {"stage": 2, "reduce_bucket_size": 1 << 20}, **automatic}}


def main() -> None:
    import datasets
    import transformers

    tokenizer = transformers.AutoTokenizer.from_pretrained("base")
    data = datasets.load_dataset("json", data_files="data/sft/train.jsonl", split="train")
    options = transformers.TrainingArguments(
        "out",
        per_device_train_batch_size=8,
        gradient_accumulation_steps=4 if USES_ZERO else 3,
        learning_rate=2e-3,
        max_steps=60,
        save_strategy="no",
        report_to=[],
        **(deepspeed_options() if USES_ZERO else {"use_cpu": True}),
    )
    trainer = transformers.Trainer(
        transformers.AutoModelForCausalLM.from_pretrained("base"),
        options,
        transformers.DataCollatorForLanguageModeling(tokenizer, mlm=False),
        [tokenizer(row["text"]) for row in data],
        processing_class=tokenizer,
    )
    trainer.train()
    trainer.save_model()


main()
