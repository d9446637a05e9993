"""Trains a small regression with some features: featured.py LOOP FEATURE... It writes result.json.

The held-out score improves, but has a dip, so that the best model is not the last and a plateau schedule acts.
"""

import copy
import csv
import json
import os
import pathlib
import sys
import time

import starling
import torch
from torch import nn
from torch.optim import lr_scheduler, swa_utils
from torch.utils.data import DataLoader

LOOP, *FEATURES = sys.argv[1:]
HAS_AGENT = "STARLING_SOCKET" in os.environ
EPOCHS, PER_EPOCH, MICRO_BATCHES, ROWS = 8, 6, 4, 2
STEPS = EPOCHS * PER_EPOCH
PENALTIES = [0, 0, 1, 0, 1, 1, 1, 1]  # on the score of each epoch
OVERFLOWS = 5  # a row whose gradient is not finite under a scaler

pathlib.Path("pid").write_text(str(os.getpid()))
pathlib.Path("started").touch()
torch.manual_seed(0)
X = torch.randn(PER_EPOCH * MICRO_BATCHES * ROWS + 8, 4)
Y = X.sum(1).tanh()
SAMPLES = [{"x": x, "labels": y, "number": i} for i, (x, y) in enumerate(zip(X, Y))]
DATA, HELD_OUT = SAMPLES[:-8], SAMPLES[-8:]


class Net(nn.Module):
    step = 0

    def __init__(self):
        super().__init__()
        self.layers = nn.Sequential(nn.Linear(4, 8), nn.Tanh(), nn.Linear(8, 1))

    def forward(self, x, labels, number):
        loss = (self.layers(x)[:, 0] - labels).square().mean()
        if not self.training:
            return {"loss": loss + PENALTIES[(Net.step - 1) // PER_EPOCH]}
        time.sleep(0.004 * len(x) * HAS_AGENT)
        if "scaler" in FEATURES and OVERFLOWS in number:
            loss.register_hook(lambda gradient: gradient * torch.inf)
        return {"loss": loss}


def reached(step):
    Net.step = int(step)
    with open("steps", "a") as file:
        print(Net.step, file=file)


def flat(module):
    return nn.utils.parameters_to_vector(module.parameters()).tolist()


def schedulers(optimizer):
    found = {"steps": lr_scheduler.CosineAnnealingLR(optimizer, STEPS)}
    if "plateau" in FEATURES:
        found["plateau"] = lr_scheduler.ReduceLROnPlateau(optimizer, factor=0.5, patience=0)
    return found


def average_of(model):
    return swa_utils.AveragedModel(model, multi_avg_fn=swa_utils.get_ema_multi_avg_fn(0.8))


def by_trainer():
    import transformers
    from starling.huggingface import MeshCallback

    class Follow(transformers.TrainerCallback):
        def on_step_end(self, args, state, control, **_):
            reached(state.global_step)
            if average:
                average.update_parameters(model)

    class Trainer(transformers.Trainer):
        def evaluate(self, *args, **options):
            Net.step = int(self.state.global_step)
            return super().evaluate(*args, **options)

    model = Net()
    average = average_of(model) if "average" in FEATURES else None
    strategy = "epoch" if "epochs" in FEATURES else "steps"
    arguments = transformers.TrainingArguments(
        "out", num_train_epochs=EPOCHS, per_device_train_batch_size=ROWS, gradient_accumulation_steps=MICRO_BATCHES,
        learning_rate=0.01, optim="adamw_torch", logging_steps=4, eval_strategy=strategy, eval_steps=PER_EPOCH,
        save_strategy=strategy, save_steps=PER_EPOCH, save_total_limit=2 if "rotation" in FEATURES else None,
        load_best_model_at_end="best" in FEATURES, metric_for_best_model="loss", use_cpu=True, report_to=[],
        lr_scheduler_type="reduce_lr_on_plateau" if "plateau" in FEATURES else "cosine", disable_tqdm=True,
        lr_scheduler_kwargs={"factor": 0.5, "patience": 0} if "plateau" in FEATURES else {},
    )  # fmt: skip
    callbacks = [Follow(), *[transformers.EarlyStoppingCallback(3)] * ("early" in FEATURES)]
    callbacks[:0] = [MeshCallback()] * HAS_AGENT
    trainer = Trainer(model, arguments, train_dataset=DATA, eval_dataset=HELD_OUT, callbacks=callbacks)
    if "scaler" in FEATURES:  # as float16 does on a GPU
        trainer.accelerator.scaler = torch.amp.GradScaler("cpu", growth_interval=4)
        trainer.accelerator.native_amp = True
        trainer.accelerator.state._mixed_precision = "fp16"
        trainer.accelerator.autocast_handler = sys.modules["accelerate"].AutocastKwargs(enabled=False)
    complete = [str(path.parent) for path in pathlib.Path("out").glob("*/trainer_state.json") if path.stat().st_size]
    latest = max(complete, key=lambda name: int(name.rpartition("-")[2]), default=None)
    trainer.train(resume_from_checkpoint=latest if "own" in FEATURES else None)
    names = "step", "epoch", "loss", "eval_loss", "train_loss", "learning_rate"
    log = [[entry.get(name, 0) for name in names] for entry in trainer.state.log_history]
    scale = trainer.accelerator.scaler.get_scale() if "scaler" in FEATURES else 0
    return {"weights": flat(model), "average": flat(average or model), "log": log, "scale": scale}


def by_lightning():
    import lightning
    from lightning.pytorch import callbacks, loggers, plugins
    from starling.lightning import MeshCallback

    class Module(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.net = Net()

        def training_step(self, batch, _):
            loss = self.net(**batch)["loss"]
            self.log("loss", loss, on_step=True, on_epoch=True, batch_size=ROWS)
            return loss

        def on_train_batch_end(self, *_):
            reached(self.global_step)

        def validation_step(self, batch, _):
            self.log("score", self.net(**batch)["loss"], batch_size=len(HELD_OUT))

        def configure_optimizers(self):
            optimizer = torch.optim.AdamW(self.parameters(), 0.01)
            options = {"steps": {"interval": "step"}, "plateau": {"monitor": "score"}}
            return [optimizer], [{"scheduler": each, **options[name]} for name, each in schedulers(optimizer).items()]

    module, scaler = Module(), torch.amp.GradScaler("cpu", growth_interval=4)
    keeps = {"save_top_k": 2 if "rotation" in FEATURES else -1, "save_last": True}
    saving = callbacks.ModelCheckpoint(monitor="score", **keeps) if "best" in FEATURES else callbacks.ModelCheckpoint()
    optional = {
        "early": callbacks.EarlyStopping("score", patience=3),
        "average": callbacks.WeightAveraging(multi_avg_fn=swa_utils.get_ema_multi_avg_fn(0.8)),
    }
    chosen = [each for name, each in optional.items() if name in FEATURES]
    precision = plugins.MixedPrecision("16-mixed", "cpu", scaler)
    precision.forward_context = torch.enable_grad  # only the scaler matters
    precision.val_step_context = torch.no_grad
    trainer = lightning.Trainer(
        accelerator="cpu", max_epochs=EPOCHS, accumulate_grad_batches=MICRO_BATCHES, log_every_n_steps=4,
        logger=loggers.CSVLogger("out"), plugins=[precision] * ("scaler" in FEATURES), num_sanity_val_steps=0,
        callbacks=[*chosen, *[MeshCallback()] * HAS_AGENT, saving],
        enable_progress_bar=False, enable_model_summary=False,
    )  # fmt: skip
    held_out = DataLoader(HELD_OUT, len(HELD_OUT), generator=torch.Generator())  # it leaves the order alone
    trainer.fit(module, DataLoader(DATA, ROWS, shuffle=True), held_out)
    has_best = "best" in FEATURES and "average" not in FEATURES and saving.best_model_path
    best = torch.load(saving.best_model_path)["state_dict"].values() if has_best else []
    with open(f"{trainer.logger.log_dir}/metrics.csv", "a+") as file:  # a peer that has taken no step lacks it
        file.seek(0)
        names = "step", "epoch", "loss_step", "loss_epoch", "score"
        log = [[float(row.get(name) or 0) for name in names] for row in csv.DictReader(file)]
    best = [value for tensor in best for value in tensor.flatten().tolist()]
    return {"weights": flat(module), "best": best, "log": log, "scale": scaler.get_scale()}


def by_loop():
    model = Net()
    optimizer = torch.optim.AdamW(model.parameters(), 0.01)
    schedule = schedulers(optimizer)
    average = average_of(model)
    scaler = torch.amp.GradScaler("cpu", growth_interval=4, enabled="scaler" in FEATURES)
    record = {"log": [], "best": torch.inf, "weights": None, "waited": 0}
    loader = DataLoader(DATA, ROWS, shuffle=True)
    starling.wrap(optimizer, model).mesh.state.add(record=record)
    for step in starling.steps(STEPS, skip=True):
        for batch in starling.accumulate(MICRO_BATCHES, loader):
            scaler.scale(model(**batch)["loss"] / MICRO_BATCHES).backward()
        scale = scaler.get_scale()
        scaler.step(optimizer)
        scaler.update()
        optimizer.zero_grad()
        if scaler.get_scale() >= scale:
            schedule["steps"].step()
        if "average" in FEATURES:
            average.update_parameters(model)
        reached(step + 1)
        if Net.step % PER_EPOCH:
            continue
        score = model.eval()(**torch.utils.data.default_collate(HELD_OUT))["loss"].item()
        model.train()
        record["log"].append([Net.step, score, optimizer.param_groups[0]["lr"]])
        record["waited"] += 1
        if score < record["best"]:
            record.update(best=score, weights=copy.deepcopy(model.state_dict()), waited=0)
        if "plateau" in FEATURES:
            schedule["plateau"].step(score)
        if "early" in FEATURES and record["waited"] == 3:
            break
    if "best" in FEATURES and record["weights"]:
        model.load_state_dict(record["weights"])
    return {"weights": flat(model), "average": flat(average), "log": record["log"], "scale": scaler.get_scale()}


pathlib.Path("result.json").write_text(json.dumps(globals()[f"by_{LOOP}"]()))
