"""Decides whether peers may divide the rows of a Hugging Face Trainer's micro-batch."""

from __future__ import annotations

from typing import Any

# The modules whose training_step and compute_loss are known not to relate the rows of a batch.
PLAIN_TRAINERS = ("transformers.trainer", "trl.trainer.sft_trainer")
# The ends of the names of models whose loss is a mean over tokens, and of those with one over rows.
OVER_TOKENS = ("ForCausalLM", "LMHeadModel")
OVER_ROWS = ("ForSequenceClassification", "ForImageClassification")


def are_independent(trainer: Any) -> bool:
    """Report whether the loss of a micro-batch is known to be a mean of the losses of its rows."""
    model = trainer.model.get_base_model() if hasattr(trainer.model, "get_base_model") else trainer.model
    methods = trainer.training_step, trainer.compute_loss
    plain = all(getattr(method, "__module__", "") in PLAIN_TRAINERS for method in methods)
    if not plain or getattr(trainer, "compute_loss_func", None) or trainer.label_smoother:
        return False
    if not type(model).__module__.startswith("transformers.models."):
        return False
    balances_experts = hasattr(model.config, "router_aux_loss_coef") or hasattr(model.config, "output_router_logits")
    has_statistics = any("BatchNorm" in kind.__name__ for layer in model.modules() for kind in type(layer).__mro__)
    joins_rows = getattr(trainer.args, "packing", False) or getattr(trainer.args, "padding_free", False)
    if balances_experts or has_statistics or joins_rows:
        return False
    counts_tokens = getattr(trainer, "model_accepts_loss_kwargs", False)  # those of the whole step
    return type(model).__name__.endswith(OVER_ROWS + OVER_TOKENS if counts_tokens else OVER_ROWS)
