"""Runs tests on the software device: PYTHONPATH=python/tests pytest -p on_device

It becomes PyTorch's default device, in the tests and in the scripts that they start through module preload.
"""

import device
import pytest
import torch

ON_THE_CPU = (
    "shared",  # the parameters must be in the memory that is shared with the agent
    # These take long, and would show nothing new.
    "test_the_advice_for_unfreezing",
    "test_cross_validation",
    "test_a_neighbour_that_finishes",
    "trains_as_without_the_check[RMSprop",
    # As with CUDA, a process cannot fork for training after its own backward pass, and later tests of this file do.
    "test_loops_in_a_mesh.py::test_a_lone_peer",
)

if device.AVAILABLE:
    torch.set_default_device(device.NAME)


def pytest_collection_modifyitems(items):
    items[:] = [item for item in items if not any(word in item.nodeid for word in ON_THE_CPU)]
    for item in items:
        item.add_marker(pytest.mark.skipif(not device.AVAILABLE, reason=device.UNAVAILABLE))
