"""Finding and changing Keras's fit. current/keras_cases.py uses the real one."""

import itertools
from types import SimpleNamespace

from defeat import no_warning, warning_of
from starling._hooks import keras_fit


class Epochs:
    """Yields four batches in each pass, and counts the passes that have ended."""

    steps_per_execution = 1

    def __init__(self):
        self.data_adapter = SimpleNamespace(_epoch=0)

    def _enumerate_iterator(self):
        yield from ((i, i, f"batch {i}") for i in range(4))
        self.data_adapter._epoch += 1


class Model:
    def __init__(self):
        self._initial_epoch, self.train_function = None, str

    def fit(self, epoch_iterator, initial_epoch=2):
        return keras_fit.find(self)


def optimizer():
    return SimpleNamespace(_learning_rate=0.1, _variables=[])


def test_a_short_epoch_leaves_its_batches_to_the_next():
    model, over = Model(), itertools.chain([False, False, True], itertools.repeat(False))
    with no_warning():
        fit = model.fit(Epochs())
        assert fit.first_epoch == 2 and keras_fit.can_move(fit, model, optimizer())
    keras_fit.limit_epochs(fit, 4, over.__next__)
    assert [batch[-1] for _, _, batch in fit.iterator._enumerate_iterator()] == list("012")
    assert [(i, batch[-1]) for i, _, batch in fit.iterator._enumerate_iterator()] == list(enumerate("3012"))
    assert fit.adapter._epoch == 1


def test_a_step_is_wrapped_once_and_the_rate_is_restored():
    model, own = Model(), optimizer()

    def step(function, batch):
        with keras_fit.replaced_rate(own, 0.3):
            return function((batch, own._learning_rate, own._variables))

    keras_fit.around_next_step(model, step)
    assert [model.train_function(1), model.train_function(2)] == ["(1, 0.3, [0.3])", "2"]
    assert own == optimizer()


def test_a_fit_that_is_not_on_the_stack_is_not_found():
    with warning_of(keras_fit.STACK):
        assert keras_fit.find(Model()) is None


def test_a_fit_with_other_parts_is_left_alone():
    model = Model()
    with warning_of(keras_fit.CLOCK):
        assert not keras_fit.can_move(model.fit(SimpleNamespace(data_adapter=None)), model, optimizer())
