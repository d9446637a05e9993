"""Trains the model of tallied.py for one epoch with the Hugging Face Trainer."""

import tallied
from transformers import Trainer, TrainerCallback, TrainingArguments

MICRO_BATCHES = 4


class Progress(TrainerCallback):
    def on_log(self, args, state, control, **kwargs):
        tallied.report(state.global_step)


model, optimizer, schedule = tallied.load()
arguments = TrainingArguments(
    output_dir="out",
    num_train_epochs=1,
    per_device_train_batch_size=tallied.BATCH // MICRO_BATCHES,
    gradient_accumulation_steps=MICRO_BATCHES,
    max_grad_norm=0,
    logging_steps=5,
    eval_strategy="steps",
    eval_steps=40,
    save_steps=25,
    save_total_limit=2,
    use_cpu=True,
)
trainer = Trainer(
    model,
    arguments,
    train_dataset=tallied.Samples(tallied.SAMPLES),
    eval_dataset=tallied.Samples(64),
    optimizers=(optimizer, schedule),
    callbacks=[Progress()],
)
trainer.train()
trainer.save_model()
trainer.save_state()
