"""Finding accelerate's count of micro-batches."""

import sys
from types import SimpleNamespace

from defeat import no_warning, warning_of
from starling._hooks import accelerator


def test_an_accelerator_without_the_counter_shares_nothing(monkeypatch):
    class Accelerator(SimpleNamespace):
        pass

    monkeypatch.setitem(sys.modules, "accelerate", SimpleNamespace(Accelerator=Accelerator))
    loader = SimpleNamespace(gradient_state=SimpleNamespace(sync_with_dataloader=True))
    prepared = Accelerator(_dataloaders=[loader], gradient_accumulation_steps=4, step=0)
    with no_warning():
        assert accelerator.counter_of(loader).size == 4
    del prepared.step
    with warning_of(accelerator.COUNTER):
        assert accelerator.counter_of(loader) is None
