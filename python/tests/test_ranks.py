"""Process groups with replicas or split layers as peers. current/test_fsdp.py has sharded tensors."""

from __future__ import annotations

import os
import pathlib
import re
import shutil
import time
import types

import pytest
import starling
import torch
from agent import Agent, agent
from rank_forks import at_ranks
from rank_runs import check, check_average, finish, restart, start
from starling import group
from starling._agent.zero import Partition
from starling._distributed import channel, connection, follower

pytestmark = [
    pytest.mark.skipif(not shutil.which("starling"), reason="the program starling is not on the PATH"),
    pytest.mark.slow,
]


@pytest.mark.parametrize(
    ("recipe", "runs"),
    [
        ("auto", ["ddp 2 4 first-is-late", "ddp 3 8 first-closes", "plain 0 12 closes"]),
        ("auto", ["zero 2 4 destroys", "zero 2 8 closes"]),
        ("trickle", ["split 2 4 first-is-late", "split 2 8 first-closes", "split 2 12 edits"]),
    ],
)
def test_every_ending_saves_all_ranks(tmp_path: pathlib.Path, recipe: str, runs: list[str]) -> None:
    peer = start(tmp_path / "a", runs[0], f"train.recipe={recipe}")
    check(peer)
    for i, run in enumerate(runs[1:], 1):
        restart(peer, run)
        check(peer, 4 * i)


def test_peers_with_different_layouts_average(tmp_path: pathlib.Path) -> None:
    check_average(tmp_path, "dpsgd", "split 2", "ddp 2", "plain 0")


def test_all_ranks_stop_and_another_layout_resumes(tmp_path: pathlib.Path) -> None:
    peer = start(tmp_path / "a", "split 3 4 stops", "train.stop.steps=4")
    check(peer)
    assert peer.log.read_text().count("stops at step 4") == 3
    peer._command.remove("--set=train.stop.steps=4")
    restart(peer, "split 2 4 closes")
    check(peer, 4)
    assert peer.log.read_text().count("divided among ranks in another way") == 2


@pytest.mark.parametrize(
    ("run", "message"),
    [
        ("split 3 4 raises", "rank 2 of this peer has (failed: MemoryError: on purpose|ended)"),
        ("split 3 4 killed", "rank 2 of this peer has ended"),
        ("ddp 2 4 exits", "Connection (closed|reset) by peer"),
        ("renumbered 2 4 closes", r'(?s)(is refused: "0.weight" is F32 \[67, 60\] at rank 1.*){2}'),
        ("independent 2 4 closes", r"(?s)(is refused: \S+ differs between ranks 0 and 1 after a step.*){2}"),
    ],
)
def test_a_failure_ends_all_ranks(tmp_path: pathlib.Path, run: str, message: str) -> None:
    output = finish(start(tmp_path / "a", run, "train.recipe=trickle"))
    assert re.search(message, output)
    assert re.search(r"exit codes \[[^0]+\]", output)


@pytest.mark.parametrize(
    ("run", "message"),
    [
        ("split 3 4 freezes", r"(?s)(RankLost: rank 2 of this peer has not answered for 1 s.*){2}"),
        ("split 2 4 first-freezes", "RankLost: rank 0 of this peer has not answered for 2 s"),
        ("split 2 4 freezes-in-turn", "rank 1 of this peer has not answered for 1 s"),
        ("ddp 2 4 freezes-at-the-end", r"rank 1 has not called mesh.close\(\), and does not answer"),
    ],
)
@pytest.mark.long
def test_a_stopped_rank_is_named(tmp_path: pathlib.Path, run: str, message: str) -> None:
    output = finish(start(tmp_path / "a", run, "train.recipe=trickle"))
    assert re.search(message, output)
    assert "exit codes" in output


def test_a_turn_may_last_while_the_agent_talks(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def talk(a: Agent) -> None:
        a.welcome()
        a.expect("step")
        for _ in range(30):
            time.sleep(0.1)
            a.link.send("wait")
        a.go(step=7)
        a.expect("bye")

    def script(_: int) -> int:
        with starling.session(torch.nn.Linear(2, 2), socket=at) as mesh:
            return mesh.steps

    for module, name in (group, "TIMEOUT"), (group, "GRACE"), (follower, "GRACE"):
        monkeypatch.setattr(module, name, 0.8)
    monkeypatch.setattr(connection, "PULSE", 0.05)
    with agent(tmp_path, talk) as at:
        assert at_ranks(2, script) == [7, 7]


def test_a_rank_that_never_joins_is_named() -> None:
    def script(rank: int) -> None:
        if rank == 0:
            with pytest.raises(channel.RankLost, match="rank 1 has not joined the run: call starling at all ranks"):
                starling.session(torch.nn.Linear(2, 2))

    at_ranks(2, script)


def test_ranks_connect_on_a_system_without_fork() -> None:
    def script(rank: int) -> int:
        del os.register_at_fork
        return starling.session(torch.nn.Linear(2, 2)).rank

    assert at_ranks(2, script) == [0, 1]


def test_world_size_without_a_group_names_both_ways_out(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("WORLD_SIZE", "2")
    with pytest.raises(RuntimeError, match=r"init_process_group.*unset it: .*env -u WORLD_SIZE"):
        starling.session(torch.nn.Linear(2, 2))


def test_tensor_parallelism_of_deepspeed_is_refused() -> None:
    model = torch.nn.Linear(2, 2)
    model.weight.ds_is_replaced_module = True
    with pytest.raises(starling.Refused, match='tensor parallelism of DeepSpeed divides "weight"'):
        starling.session(model)


def test_a_rank_does_not_load_the_partition_of_rank_0() -> None:
    partition = Partition(types.SimpleNamespace(rank=1, world_size=2))
    with pytest.raises(ValueError, match=r"rank 1 had not called mesh.close\(\) when it was saved"):
        partition.load_state_dict({"rank": (0, 2), "local": {}})


def test_parameters_of_zero_3_are_refused() -> None:
    model = torch.nn.Linear(2, 2)
    model.weight.data, model.weight.ds_id = torch.empty(0), 0
    with pytest.raises(starling.Refused, match='ZeRO-3 partitions "weight"'):
        starling.session(model)
