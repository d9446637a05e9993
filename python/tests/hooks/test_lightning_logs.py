"""Changes to Lightning's logs. current/test_interruptions.py uses the real ones."""

from types import SimpleNamespace

import torch
from defeat import no_warning, warning_of
from starling._hooks import lightning_logs


def trainer_with(value, count):
    sums = {"value": torch.tensor(value), "cumulated_batch_size": torch.tensor(count), "_computed": 1}
    results = {"loss": SimpleNamespace(is_tensor=True, has_reset=False, **sums)}
    return SimpleNamespace(fit_loop=SimpleNamespace(epoch_loop=SimpleNamespace(_results=results))), results["loss"]


def test_a_mean_continues():
    (first, _), (second, loss) = trainer_with(6.0, 3), trainer_with(1.0, 1)
    with no_warning():
        lightning_logs.set_means(second, lightning_logs.means(first))
    assert (loss.value, loss.cumulated_batch_size, loss._computed) == (6, 3, None)


def test_unknown_objects_cause_warnings():
    with warning_of(lightning_logs.MEANS, lightning_logs.VERSION, lightning_logs.ROWS):
        assert lightning_logs.means(SimpleNamespace()) == {}
        lightning_logs.set_version(SimpleNamespace(_experiment=None, version=2), 1)
        lightning_logs.set_rows(SimpleNamespace(), [])
