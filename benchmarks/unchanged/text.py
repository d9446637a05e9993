"""python -m benchmarks.unchanged.text prepare | sft | dpo | swift

prepare writes a small untrained language model and its data. The others print the held-out loss of a result.
"""

from __future__ import annotations

import json
import random
import sys
from pathlib import Path
from statistics import fmean
from typing import Any

import torch
import transformers

from benchmarks.common import files

LENGTH = 64  # characters of a prompt, and of its completion
HELD_OUT = 256


def pairs() -> list[tuple[str, str]]:
    """Return consecutive pieces of Go source. The first HELD_OUT are not for training."""
    text = files.source_text().decode("ascii", "ignore")
    pieces = [text[at : at + LENGTH] for at in range(0, len(text), LENGTH)]
    found = list(zip(pieces[::2], pieces[1::2]))
    random.Random(0).shuffle(found)
    return found


def row(job: str, prompt: str, completion: str) -> dict[str, Any]:
    if job == "dpo":
        return {"prompt": prompt, "chosen": completion, "rejected": " ".join(reversed(completion.split(" ")))}
    text = prompt + completion
    return {"text": text} if job == "sft" else {"messages": [{"role": "assistant", "content": text}]}


def prepare() -> None:
    torch.manual_seed(0)
    tokenizer = transformers.Qwen2Tokenizer().train_new_from_iterator(map("".join, pairs()), 512)
    tokenizer.save_pretrained("base")
    sizes = {"hidden_size": 128, "intermediate_size": 512, "num_attention_heads": 4, "num_key_value_heads": 4}
    config = transformers.Qwen2Config(vocab_size=len(tokenizer), num_hidden_layers=2, **sizes)
    transformers.Qwen2ForCausalLM(config).save_pretrained("base")
    for job in "sft", "dpo", "swift":
        lines = [json.dumps(row(job, *pair)) + "\n" for pair in pairs()]
        Path("data", job).mkdir(parents=True)
        Path("data", job, "test.jsonl").write_text("".join(lines[:HELD_OUT]))
        Path("data", job, "train.jsonl").write_text("".join(lines[HELD_OUT:]))


def score(job: str) -> float:
    folder = max(Path("out").glob("checkpoint-*"), key=lambda path: int(path.name[11:])) if job == "swift" else "out"
    tokenizer = transformers.AutoTokenizer.from_pretrained(folder)
    model, base = map(transformers.AutoModelForCausalLM.from_pretrained, (folder, "base"))

    def loss(of: Any, text: str) -> tuple[float, int]:
        tokens = tokenizer(text, return_tensors="pt").input_ids
        return float(of(tokens, labels=tokens).loss), tokens.numel() - 1

    def reward(text: str) -> float:
        mean, count = loss(model, text)
        return 0.1 * count * (loss(base, text)[0] - mean)

    if job != "dpo":
        return fmean(loss(model, "".join(pair))[0] for pair in pairs()[:HELD_OUT])
    rows = [row(job, *pair) for pair in pairs()[:HELD_OUT]]
    margins = [reward(each["prompt"] + each["chosen"]) - reward(each["prompt"] + each["rejected"]) for each in rows]
    return float(-torch.tensor(margins).sigmoid().log().mean())


if __name__ == "__main__":
    torch.set_grad_enabled(False)
    if sys.argv[1] == "prepare":
        prepare()
    else:
        print(score(sys.argv[1]))
