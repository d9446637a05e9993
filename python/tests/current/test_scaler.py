"""A GradScaler continues after a restart. Older versions of PyTorch scale gradients only on a GPU."""

import torch
from test_unregistered import join, run  # noqa: F401


def test_a_scaler_continues(run, caplog):  # noqa: F811
    def script():
        model, optimizer = join()
        scaler = torch.amp.GradScaler("cpu", init_scale=1.0, growth_interval=2)
        for _ in range(3):
            optimizer.zero_grad()
            scaler.scale(model(torch.randn(8, 40)).mean()).backward()
            scaler.step(optimizer)
            scaler.update()
        return scaler.get_scale()

    for scale in 2, 8:
        with run.process():
            assert script() == scale
    assert caplog.text == ""
