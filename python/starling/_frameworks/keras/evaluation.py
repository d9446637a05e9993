"""Divides the validations of Keras's fit. The variables of Keras's own metrics are sums over the batches."""

from __future__ import annotations

from collections.abc import Callable
from itertools import chain
from typing import Any

import keras
import numpy as np

from ..._evaluation.division import Division, Evaluations, groups
from ..._hooks.trainer import Overrides
from ...mesh import Mesh

# A call of evaluate takes some milliseconds by itself, so it gets a group of batches.
GROUPS = 16
MAX_GROUP_BYTES = 16 << 20
MIN_BATCHES = 9


def divide(mesh: Mesh, model: Any, overrides: Overrides, epoch: Callable[[], int]) -> None:
    """Divide the validations until the overrides are released."""
    evaluations = Evaluations(mesh)

    def evaluate(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
        is_periodic = options.get("_use_cached_eval_dataset") and options.get("steps") is None
        division = evaluations.begin(epoch()) if is_periodic and _is_known(model) else None
        if division is None:
            return original(*args, **options)
        options["callbacks"].on_test_begin()
        logs = _validate(model, original, division)
        options["callbacks"].on_test_end(logs)
        return logs

    overrides.wrap("evaluate", evaluate)


def _is_known(model: Any) -> bool:
    metrics = [inner for each in model.metrics for inner in (each, *getattr(each, "metrics", ()))]
    code = model.test_step, type(model).evaluate, *(type(each).update_state for each in metrics)
    batches = model._eval_epoch_iterator.num_batches or 0
    return (
        batches >= MIN_BATCHES
        and model.steps_per_execution == 1
        and all(f.__module__.startswith("keras.") for f in code)
    )


def _validate(model: Any, evaluate: Callable[..., Any], division: Division) -> dict[str, Any]:
    def compute(group: list[Any]) -> tuple[Any, Any]:
        evaluate(
            (tuple(batch) if isinstance(batch, (list, tuple)) else (batch,) for batch in group),
            steps=len(group),
            verbose=0,
        )
        values = [np.array(keras.ops.convert_to_numpy(each)) for each in model.metrics_variables]
        return values, [each.tolist() for each in values]

    def decode(note: Any) -> list[Any]:
        return [np.array(note[i], each.dtype).reshape(each.shape) for i, each in enumerate(model.metrics_variables)]

    adapter = model._eval_epoch_iterator.data_adapter
    results: list[Any] = []
    adapter.on_epoch_begin()
    batches = iter(adapter.get_numpy_iterator())
    first = next(batches)
    batch_bytes = max(sum(getattr(part, "nbytes", 0) for part in keras.tree.flatten(first)), 1)
    size = 1 + min(model._eval_epoch_iterator.num_batches // GROUPS, MAX_GROUP_BYTES // batch_bytes)
    for window in groups(groups(chain([first], batches), size), division.window):
        results += division.run(window, compute, decode)
    adapter.on_epoch_end()
    for variable, values in zip(model.metrics_variables, zip(*results)):
        variable.assign(sum(values))
    return dict(model.get_metrics_result())
