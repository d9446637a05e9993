"""Intercepting the calls of modules."""

import pytest
import torch
from defeat import warning_of
from starling._hooks import calls
from torch.utils.checkpoint import checkpoint

pytestmark = pytest.mark.skipif(not calls.is_supported(), reason="it needs PyTorch 2.1")


def test_the_handler_gets_the_calls_that_pytorch_does_not_transform_or_repeat():
    layer, x, seen = torch.nn.Linear(2, 2), torch.ones(3, 2, requires_grad=True), []

    def handle(original, module, args, options):
        seen.append(calls.is_checkpointed())
        return original(module, *args, **options)

    interception = calls.Interception(handle)
    try:
        layer(x)
        torch.vmap(layer)(x)
        checkpoint(layer, x, use_reentrant=False).sum().backward()
    finally:
        interception.end()
    layer(x)
    assert seen == [False, True]


def test_a_backward_pass_knows_whether_it_reaches_all_leaves():
    x, seen = torch.ones(1, requires_grad=True), []
    y = x + 1
    y.register_hook(lambda _: seen.append(calls.is_plain_backward()))
    (2 * y).backward()
    torch.autograd.grad(2 * y, x)
    assert seen == [True, False]


def test_a_function_may_have_moved(monkeypatch):
    original = torch.nn.Module.__call__
    with monkeypatch.context() as patch, warning_of(calls.CALL):
        patch.delattr(torch.autograd, "_is_checkpoint_valid")
        assert not calls.Interception(print).works
    assert torch.nn.Module.__call__ is original
