"""What starling run changes in the module of the Hugging Face Trainer."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from typing import Any

from ..._auto import command, folders, trainers
from ..._hooks.patches import around


def attach(module: Any) -> None:
    """Add MeshCallback to each Trainer that trains."""

    def train(original: Callable[..., Any], trainer: Any, *args: Any, **options: Any) -> Any:
        restarts: AbstractContextManager[None] = nullcontext()
        if trainers.needs_callback(trainer.callback_handler.callbacks):
            command.claim("transformers", type(trainer).__name__)
            from ...huggingface import MeshCallback
            from .sizes import Agreement

            callback, agreement = MeshCallback(), Agreement(trainer)
            callback._after_joining = agreement.after_joining
            trainer.add_callback(callback)
            restarts = agreement.training()
        with command.running(trainer), restarts:
            return original(trainer, *args, **options)

    def search(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
        if command.may_attach():
            command.refuse_search()
        return original(*args, **options)

    around(module.Trainer, "train", train)
    around(module.Trainer, "hyperparameter_search", search)
    for name in "evaluate", "predict":
        around(module.Trainer, name, trainers.evaluate)


def restrict(module: Any) -> None:
    """Let only the speaker write to shared folders."""

    def on_save(original: Callable[..., Any], handler: Any, args: Any, state: Any, control: Any, **given: Any) -> Any:
        control.should_save = False
        return original(handler, args, state, control, **given) if folders.may_write(args.output_dir) else control

    folders.restrict(
        module.Trainer,
        "_save_checkpoint _load_best_model save_model save_state save_metrics create_model_card",
        lambda call: call.get("output_dir") or call["self"].args.output_dir,
    )
    folders.restrict(module.TrainingArguments, "should_save", lambda call: call["self"].output_dir)  # it also deletes
    around(module.CallbackHandler, "on_save", on_save)
