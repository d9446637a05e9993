"""A Trainer on a language model. Its arguments are words that vary it, and result.json records what it has trained.

A word such as peer-1=2 gives that peer two processes. A run without Starling counts as peer-1.
"""

import json
import os
import re
import sys
import time
from importlib import import_module

WORDS = set(sys.argv[1:])
PEER = [*re.findall(r"peer-\d+", os.getcwd()), "peer-1"][0]
RANKS = 2 if f"{PEER}=2" in WORDS else 1
os.environ.update(DS_ACCELERATOR="cpu", TORCHDYNAMO_DISABLE="1", GLOO_SOCKET_IFNAME="lo")
if "RANK" not in os.environ and "data-parallel" not in WORDS and (RANKS > 1 or "deepspeed" in WORDS):
    launcher = ["-m", "torch.distributed.run", "--standalone", "--local-addr=127.0.0.1", f"--nproc-per-node={RANKS}"]
    os.execv(sys.executable, [sys.executable, *launcher, *sys.argv])

import torch  # noqa: E402 (the process that starts the ranks needs none of these)
import transformers  # noqa: E402
from accelerate import DistributedType, PartialState  # noqa: E402

torch.manual_seed(0)
ROWS = [{"input_ids": torch.randint(1, 8, (12,)).cumsum(0) % 32, "number": i} for i in range(16 * 12)]
for row in ROWS:
    row["labels"] = row["input_ids"].masked_fill(torch.arange(12) < row["number"] % 7, -100)
TRAINED = []


class Stream(torch.utils.data.IterableDataset):
    def __iter__(self):
        return iter(ROWS)


class Model(transformers.LlamaForCausalLM):
    def forward(self, input_ids, labels, number, **options):
        if "overflows" in WORDS and len(number) > 3 and 100 in number:
            raise RuntimeError("CUDA out of memory.")
        TRAINED.extend(number.tolist())
        time.sleep(0.02 * len(number) * ("STARLING_SOCKET" in os.environ))  # so that every peer gets a portion
        if "data-parallel" not in WORDS or RANKS == 1:
            return super().forward(input_ids=input_ids, labels=labels, **options)
        replicas = zip(input_ids.chunk(RANKS), labels.chunk(RANKS), options["num_items_in_batch"], strict=True)
        forward = super().forward
        return {"loss": torch.stack([forward(x, labels=y, num_items_in_batch=n[0]).loss for x, y, n in replicas])}


class Dies(transformers.TrainerCallback):
    def on_step_end(self, args, state, control, **_):
        if PEER == "peer-2" and state.global_step >= 5:
            if not os.path.exists(mark := f"died-{args.process_index}"):
                open(mark, "w").close()
                os._exit(1)
            open("../../returned", "w").close()
        elif state.global_step > 5 and not os.path.exists("../../returned"):  # the run must outlast the restart
            time.sleep(3)


sizes = {"hidden_size": 16, "intermediate_size": 32, "num_hidden_layers": 1, "num_attention_heads": 2}
model = Model(transformers.LlamaConfig(vocab_size=32, **sizes))
options = {"per_device_train_batch_size": 4, "gradient_accumulation_steps": 2, "num_train_epochs": 2, "use_cpu": True}
if "rows" in WORDS:
    options.update(per_device_train_batch_size=8, gradient_accumulation_steps=1)
if "double" in WORDS:  # the batch of two processes
    options["gradient_accumulation_steps"] *= 2
if "stream" in WORDS:
    options["max_steps"] = 40
if "deepspeed" in WORDS:
    # These lines let DeepSpeed run without a GPU or a compiler.
    import_module("deepspeed.comm.torch").build_shm_op = lambda: None
    PartialState._prepare_backend = lambda *_, **__: ("gloo", DistributedType.MULTI_CPU)
    options["use_cpu"] = False
    # One bucket holds the gradient. With more, the collectives of two ranks may cost more time than their rows save.
    config = {"zero_optimization": {"stage": 1 if "zero1" in WORDS else 2, "reduce_bucket_size": 4000}}
    config["gradient_clipping"] = 1.0
    config |= dict.fromkeys(["train_micro_batch_size_per_gpu", "gradient_accumulation_steps"], "auto")
    if "by-accelerate" in WORDS:
        with open(name := f"zero-{os.getpid()}.json", "w") as file:
            json.dump(config, file)
        os.environ.update(ACCELERATE_USE_DEEPSPEED="true", ACCELERATE_DEEPSPEED_CONFIG_FILE=name)
    else:
        options["deepspeed"] = config
arguments = transformers.TrainingArguments(
    "out",
    learning_rate=0.01,
    adam_epsilon=1e-4,
    save_strategy="no",
    report_to=[],
    logging_steps=4,
    disable_tqdm=True,
    dataloader_pin_memory=False,
    auto_find_batch_size="overflows" in WORDS,
    **options,
)
data, callbacks = Stream() if "stream" in WORDS else ROWS, [Dies] * ("dies" in WORDS)
trainer = transformers.Trainer(model, arguments, train_dataset=data, callbacks=callbacks)
if "data-parallel" in WORDS:  # what the Trainer sets when one process sees several GPUs
    arguments._n_gpu = RANKS
    trainer._train_batch_size = arguments.train_batch_size
if "fsdp" in WORDS and RANKS > 1:  # accelerate refuses FSDP on the CPU
    from torch.distributed.fsdp import fully_shard

    fully_shard(model, mesh=torch.distributed.init_device_mesh("cpu", (RANKS,)))
    trainer.accelerator.prepare_model = lambda model, *_, **__: model
trainer.train()
weights = torch.cat([getattr(p, "full_tensor", p.detach)().flatten() for p in model.parameters()])
losses = [entry["loss"] for entry in trainer.state.log_history if "loss" in entry]
if os.environ.get("RANK", "0") == "0":
    with open("result.json", "w") as file:
        json.dump(
            {"weights": weights.tolist(), "trained": TRAINED, "loss": losses, "steps": trainer.state.global_step}, file
        )
