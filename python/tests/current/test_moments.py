"""Adam's second moments at peers that share batches."""

import pytest
import torch
from starling._averaging.moments import SecondMoments
from starling._clock.portions import Batch, Layout, Portion
from starling._clock.rates import Gain

SIGNALS = torch.tensor([[0.0], [1.0], [10.0]])  # the gradient that all micro-batches have in common


def second_moments(sizes, kind=torch.optim.AdamW, exchange=lambda step, mean: mean):
    """Return, for each peer and signal, the second moment over that of a batch of eight micro-batches."""
    torch.manual_seed(1)
    models = [torch.zeros(3, 500, requires_grad=True) for _ in sizes]
    optimizers = [kind([model], 0.001, (0.9, 0.98), weight_decay=0.1) for model in models]
    moments = [SecondMoments() for _ in sizes]
    gain = Gain()
    for step in range(1, 401):
        common = SIGNALS * torch.randn(3, 500)
        for size, model, optimizer, own in zip(sizes, models, optimizers, moments):
            batch = Batch(Layout(8), Portion(0, size, 8, (8 / size) ** 0.25), 8, 0, [model])
            model.grad = (common + torch.randn(3, 500) * batch.weight**0.5) / batch.noise
            own.before_step(optimizer, batch)
            gain.apply(optimizer, 1, batch.noise)
            optimizer.step()
            gain.restore()
        mean = sum(size / 8 * model.detach() for size, model in zip(sizes, models))
        for model, own in zip(models, moments):
            model.data.copy_(exchange(step, mean))
            own.after_turn(step)
    squares = torch.stack([optimizer.state[model]["exp_avg_sq"] for optimizer, model in zip(optimizers, models)])
    return (squares / (SIGNALS**2 + 1)).mean(2)


@pytest.mark.parametrize("sizes", [(2, 2, 2, 2), (5, 2, 1)])
@pytest.mark.parametrize("kind", [torch.optim.Adam, torch.optim.AdamW])
def test_they_are_those_of_the_batch_whatever_the_noise(sizes, kind):
    assert (second_moments(sizes, kind) - 1).abs().max() < 0.15


def test_another_optimizer_keeps_its_own():
    assert second_moments((2, 2, 2, 2), torch.optim.NAdam)[0].tolist() == pytest.approx([2, 1.25, 0.515], rel=0.05)


def test_rounding_in_the_exchange_does_not_raise_them():
    ratios = second_moments((2, 2, 2, 2), exchange=lambda step, mean: mean + 2e-5 * torch.randn(3, 500))
    assert (ratios - 1).abs().max() < 0.15


def test_a_false_average_leaves_them_within_the_range_of_the_own_gradients():
    ratios = second_moments((2, 2, 2, 2), exchange=lambda step, mean: mean + 1e6 * (step == 300))
    assert 1 / 4 < ratios.min() <= ratios.max() < 4
