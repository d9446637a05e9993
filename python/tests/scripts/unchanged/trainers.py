"""Trains a classifier without an edit: trainers.py FRAMEWORK [early | subclass]

With early, peer-2 wants to stop after epoch 1 and peer-1 after epoch 3.
"""

import json
import os
import sys
import time
from pathlib import Path

import torch
from torch.utils.data import DataLoader, TensorDataset

EARLY, FIRST = "early" in sys.argv, "peer-1" in os.getcwd()
EPOCHS = 20 if EARLY else 4
LAST = (3 if FIRST else 1) if EARLY else 99
torch.manual_seed(0)
x = torch.randn(718, 32)
y = (x[:, :4] + torch.randn(718, 4)).argmax(1)
train, held_out = TensorDataset(x[:400], y[:400]), TensorDataset(x[400:], y[400:])
layer = torch.nn.Linear(32, 4)
result = {"trained": 0, "evaluated": 0}
cross_entropy = torch.nn.functional.cross_entropy


def count(*_):
    result["trained" if torch.is_grad_enabled() else "evaluated"] += 1
    time.sleep(0.01)


def huggingface():
    from transformers import Trainer, TrainerCallback, TrainingArguments

    class Model(torch.nn.Sequential):
        def forward(self, inputs, labels):
            logits = layer(inputs)
            return {"loss": cross_entropy(logits, labels), "logits": logits}

    class Stop(TrainerCallback):
        def on_evaluate(self, args, state, control, metrics, **_):
            result["reported"] = [metrics["eval_loss"], metrics["eval_accuracy"]]
            control.should_training_stop |= state.epoch >= LAST

    class Subclass(Trainer):
        def compute_loss(self, *args, **options):
            return super().compute_loss(*args, **options)

    options = TrainingArguments(
        os.environ.get("OUT", "out"),
        num_train_epochs=EPOCHS,
        learning_rate=0.01,
        eval_strategy="epoch",
        save_strategy="epoch",
        load_best_model_at_end=EARLY,
        report_to="tensorboard",
        use_cpu=True,
    )
    rows = [[{"inputs": a, "labels": b} for a, b in part] for part in (train, held_out)]
    kind, options.per_device_eval_batch_size = (Subclass, 160) if "subclass" in sys.argv else (Trainer, 8)
    trainer = kind(Model(layer), options, None, *rows, callbacks=[Stop()])
    trainer.compute_metrics = lambda p: {"accuracy": (p.predictions.argmax(1) == p.label_ids).mean()}
    trainer.train()


def lightning():
    from lightning import LightningModule, Trainer
    from torchmetrics import Accuracy

    class Model(LightningModule):
        def training_step(self, batch):
            return cross_entropy(layer(batch[0]), batch[1])

        def validation_step(self, batch):
            logits = layer(batch[0])
            self.accuracy.update(logits, batch[1])
            self.log_dict({"loss": cross_entropy(logits, batch[1]), "accuracy": self.accuracy})

        def on_validation_start(self):
            self.trainer.should_stop |= self.current_epoch + 1 >= LAST

        def configure_optimizers(self):
            return torch.optim.Adam(self.parameters(), 0.01)

    model = Model()
    model.layer, model.accuracy = layer, Accuracy("multiclass", num_classes=4)
    trainer = Trainer(max_epochs=EPOCHS, num_sanity_val_steps=0, default_root_dir=os.environ.get("OUT", "out"))
    trainer.fit(model, DataLoader(train, 8, shuffle=True), DataLoader(held_out, 8))
    result["reported"] = [float(trainer.callback_metrics[name]) for name in ("loss", "accuracy")]


def keras():
    import keras

    def end_epoch(epoch, logs):
        result["reported"] = [logs["val_loss"], logs["val_accuracy"]]
        model.stop_training |= epoch + 1 >= LAST

    model = keras.Sequential([keras.Input((32,)), keras.layers.Dense(4, "softmax")])
    model.compile(keras.optimizers.Adam(0.01), "sparse_categorical_crossentropy", metrics=["accuracy"])
    if keras.backend.backend() == "torch":
        model.register_forward_hook(count)
    callbacks = [
        keras.callbacks.LambdaCallback(on_epoch_end=end_epoch),
        keras.callbacks.ModelCheckpoint(os.environ.get("OUT", "out") + "/last.keras"),
        keras.callbacks.ReduceLROnPlateau(factor=0.5, patience=1 if FIRST else 99, min_delta=9, min_lr=0.005),
    ]
    data = [[column.numpy() for column in part.tensors] for part in (train, held_out)]
    model.fit(*data[0], 8, EPOCHS, 0, callbacks, validation_data=tuple(data[1]))
    assert abs(model.optimizer.learning_rate - 0.005) < 1e-6
    layer.weight.data, layer.bias.data = (torch.tensor(each.T) for each in model.get_weights())


def accelerate():
    from accelerate import Accelerator

    accelerator = Accelerator()
    optimizer = torch.optim.Adam(layer.parameters(), 0.01)
    schedule = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.5)
    model, optimizer, loader = accelerator.prepare(layer, optimizer, DataLoader(train, 8, shuffle=True))
    for _ in range(1, EPOCHS + 1):
        for inputs, labels in loader:
            accelerator.backward(cross_entropy(model(inputs), labels))
            optimizer.step()
            optimizer.zero_grad()
            result["rate"] = optimizer.param_groups[0]["lr"]
        schedule.step()


hook = layer.register_forward_hook(count)
globals()[sys.argv[1]]()
hook.remove()
logits = layer(x[400:])
result["scores"] = [cross_entropy(logits, y[400:]).item(), (logits.argmax(1) == y[400:]).float().mean().item()]
Path("result.json").write_text(json.dumps(result))
