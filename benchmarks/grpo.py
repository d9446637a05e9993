"""Compare the reward of GRPO on one machine and on peers: python3 -m benchmarks.grpo [--seeds 5]

A tiny language model is rewarded for the share of some tokens in its completions. It trains one epoch without an edit,
and then completes each prompt eight times. Each generation is paced, so that the peers do not compete for cores.
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from statistics import fmean
from typing import Any

from benchmarks import ROOT
from benchmarks.common import agents

PROMPTS = range(2, 242)
REWARDED = range(2, 18)
LENGTH = 6  # tokens of a completion
PACE = 0.2  # seconds


def train(seed: int, rate: float) -> float:
    """Return the mean reward after training."""
    import datasets
    import tokenizers
    import torch
    import transformers
    import trl

    def reward(completion_ids: list[list[int]], **_: Any) -> list[float]:
        time.sleep(PACE * ("STARLING_SOCKET" in os.environ))
        return [sum(token in REWARDED for token in tokens) / LENGTH for tokens in completion_ids]

    transformers.set_seed(seed)
    words = tokenizers.Tokenizer(tokenizers.models.WordLevel({f"<{i}>": i for i in range(256)}, unk_token="<0>"))
    tokenizer = transformers.PreTrainedTokenizerFast(tokenizer_object=words, pad_token="<0>", eos_token="<1>")
    sizes = {"hidden_size": 32, "intermediate_size": 64, "num_hidden_layers": 1, "num_attention_heads": 2}
    model = transformers.LlamaForCausalLM(
        transformers.LlamaConfig(vocab_size=256, pad_token_id=0, eos_token_id=1, **sizes)
    )
    batch = {"per_device_train_batch_size": 8, "gradient_accumulation_steps": 2, "num_generations": 4}
    plain = {"bf16": False, "gradient_checkpointing": False, "use_cpu": True, "save_strategy": "no", "report_to": []}
    options = trl.GRPOConfig(
        "out", num_train_epochs=1, max_completion_length=LENGTH, learning_rate=rate, seed=seed, **batch, **plain
    )
    prompts = datasets.Dataset.from_dict({"prompt": [f"<{i}>" for i in PROMPTS]})
    trl.GRPOTrainer(model, reward, options, train_dataset=prompts, processing_class=tokenizer).train()
    starts = torch.tensor(PROMPTS).repeat(8)[:, None]
    completions = model.generate(starts, do_sample=True, top_k=0, max_new_tokens=LENGTH)[:, 1:]
    return fmean(reward(completions.tolist()))


def on_peers(seed: int, options: argparse.Namespace) -> tuple[float, str]:
    """Return the reward, and the lines of the summary about the speed-up and the prompts."""
    launcher = [options.binary, "run", f"--peers={options.peers}", "--http=", "--"]
    script = [sys.executable, "-m", "benchmarks.grpo", f"--one={seed}", f"--rate={options.rate}"]
    with tempfile.TemporaryDirectory() as folder:
        output = subprocess.check_output(launcher + script, cwd=folder, env=agents.ENVIRONMENT, text=True)
        summary = [" ".join(line.split()[1:]) for line in output.splitlines() if line.startswith(("result", "samples"))]
        return json.loads(Path(folder, "reward.json").read_text()), "; ".join(summary)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seeds", type=int, default=5)
    parser.add_argument("--peers", type=int, default=2)
    parser.add_argument("--rate", type=float, default=0.01)
    parser.add_argument("--binary", type=agents.program, default=str(ROOT / "bin/starling"))
    parser.add_argument("--one", type=int, help="train this seed in this process")
    options = parser.parse_args()
    if options.one is not None:
        Path("reward.json").write_text(json.dumps(train(options.one, options.rate)))
        return
    pairs = []
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        for seed in range(options.seeds):
            alone, (together, summary) = train(seed, options.rate), on_peers(seed, options)
            pairs.append((alone, together))
            print(f"seed {seed}: {alone:.3f} alone, {together:.3f} on peers; {summary}", flush=True)
    print("mean: {:.3f} alone, {:.3f} on peers".format(*map(fmean, zip(*pairs))))


if __name__ == "__main__":
    main()
