"""The cases of test_states that the oldest PyTorch cannot run."""

import bitsandbytes
import pytest
import test_states
from test_states import small_pieces  # noqa: F401
from torch.distributed.fsdp import fully_shard


@pytest.mark.parametrize("steps", [0, 1])
def test_a_quantised_state_goes_into_the_existing_tensors(steps):
    test_states.test_a_state_goes_into_the_existing_tensors(bitsandbytes.optim.Adam8bit, steps)


def test_no_collective_carries_more_than_a_sharded_tensor():
    test_states.test_no_collective_carries_more_than_a_tensor(fully_shard)
