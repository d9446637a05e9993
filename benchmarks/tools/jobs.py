"""The command of each tool. In a command, {length} stands for its steps, epochs or rows."""

from __future__ import annotations

from typing import NamedTuple

from benchmarks.tools import environments
from benchmarks.tools.environments import Environment

TEXT = "python -m benchmarks.unchanged.text"
TRAINER = (
    "--output_dir out --use_cpu true --bf16 false --learning_rate 2e-3 --per_device_train_batch_size 8 "
    "--gradient_checkpointing false --max_steps {length} --report_to none"
)
TRL = f"{TRAINER} --model_name_or_path base --dataset_name data/sft"
SWIFT = (
    f"{TRAINER} --model base --model_type qwen2 --template default --tuner_type full --torch_dtype float32 "
    "--use_hf true --dataset data/swift/train.jsonl --add_version false --dataloader_num_workers 0"
)
LLAMAFACTORY = "llamafactory.yaml max_steps={length}"
YOLO = "model=yolo11n.yaml data=shapes/data.yaml imgsz=96 device=cpu amp=False plots=False pretrained=False"

# Two processes under torchrun divide the batch of one.
TORCHRUN = "env ACCELERATE_USE_CPU=true torchrun --standalone --local-addr=127.0.0.1 --nproc-per-node=2"
WHOLE = "--gradient_accumulation_steps=4"
HALF = "--gradient_accumulation_steps=2 --ddp_backend=gloo --ddp_find_unused_parameters=false"


class Job(NamedTuple):
    environment: Environment
    command: str
    torchrun: str = ""  # the same job under torchrun, if the tool supports that without a GPU
    length: int = 60  # of the check
    score: str = f"{TEXT} sft"  # prints the held-out loss of the result
    flags: str = ""  # of starling run
    sharing_pays: bool = True  # otherwise the peers of a new run may rightly train alone
    max_share: float = 0.55
    max_loss: float = 1.02  # as a multiple of the lone one


TOOLS = {
    "trl": Job(environments.TRL, f"trl sft {TRL} {WHOLE}", f"{TORCHRUN} -m trl.scripts.sft {TRL} {HALF}"),
    # Under torchrun, axolotl puts each process's model on a GPU.
    "axolotl": Job(environments.AXOLOTL, "axolotl train axolotl.yaml --max-steps={length}"),
    "llamafactory": Job(
        environments.LLAMAFACTORY,
        f"llamafactory-cli train {LLAMAFACTORY}",
        f"{TORCHRUN} -m llamafactory.launcher {LLAMAFACTORY} {HALF.replace('--', '')}",
    ),
    "ms-swift": Job(
        environments.SWIFT,
        f"swift pt {SWIFT} {WHOLE}",
        f"{TORCHRUN} -m swift.cli.pt {SWIFT} {HALF}",
        score=f"{TEXT} swift",
    ),
    "unsloth": Job(environments.UNSLOTH, "python with_unsloth.py {length}", f"{TORCHRUN} with_unsloth.py {{length}}"),
    # Dropout, noise and BatchNorm differ from the lone run's, as they would with another seed.
    "ultralytics": Job(
        environments.ULTRALYTICS,
        f"yolo train {YOLO} epochs={{length}}",
        length=8,
        score="python shapes.py score",
        flags="--loss=sum",
        sharing_pays=False,
        max_loss=1.1,
    ),
    "diffusers": Job(
        environments.DIFFUSERS,
        "python with_diffusers.py {length}",
        f"{TORCHRUN} with_diffusers.py {{length}}",
        length=80,
        score="python with_diffusers.py score",
    ),
    "mnist": Job(
        environments.TRL,
        "python with_adadelta.py {length}",
        length=3000,
        score="python with_adadelta.py score",
        sharing_pays=False,
        max_loss=1.1,
    ),
}
# These have more than one process on a core, or test one option of a tool, so only the check runs them.
LAYOUTS = {
    "ranks": Job(environments.TRL, "python with_trainer.py ranks", max_share=0.75),  # two of three processes
    "zero": Job(environments.TRL, "python with_trainer.py zero"),
}
JOBS = {**TOOLS, **LAYOUTS}
