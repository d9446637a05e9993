"""Process groups with FSDP2 as peers. The model has uneven and empty shards, and one tensor is sharded by columns."""

from __future__ import annotations

import pathlib

import pytest
import starling
import torch
from rank_runs import check, check_average, restart, start
from torch.distributed.fsdp import FullyShardedDataParallel


def test_sharded_tensors_and_their_optimizers_resume(tmp_path: pathlib.Path) -> None:
    peer = start(tmp_path / "a", "hsdp 4 4 destroys", "train.recipe=trickle")
    check(peer)
    restart(peer, "hsdp 4 8 edits")
    check(peer, 4)


@pytest.mark.long
def test_peers_with_different_numbers_of_ranks_average(tmp_path: pathlib.Path) -> None:
    check_average(tmp_path, "trickle", "fsdp 3", "ddp 2")


@pytest.mark.long
def test_a_sharded_base_matches_a_whole_one(tmp_path: pathlib.Path) -> None:
    check_average(tmp_path, "dpsgd", "lora 2", "lora-plain 0")


def test_fsdp1_is_refused(group: None) -> None:
    model = FullyShardedDataParallel(torch.nn.Linear(2, 2), device_id=torch.device("cpu"))
    with pytest.raises(starling.Refused, match=r"FSDP1.*fully_shard"):
        starling.session(model)
