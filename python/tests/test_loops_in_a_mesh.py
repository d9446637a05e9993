"""Plain loops that follow the run's clock, with real agents and in a process group."""

import multiprocessing
import shutil

import pytest
import starling
import torch
from agent import agent
from clocked import Run, clocked
from forked import Host, join_late
from mesh import PATIENCE
from test_loops import linear, parts, train, update
from torch import distributed

real = pytest.mark.skipif(not shutil.which("starling"), reason="the program starling is not on the PATH")


@real
def test_a_lone_peer_trains_exactly_as_without_starling(tmp_path, monkeypatch):
    followed = Host(tmp_path / "a", "sooner").run(lambda: train(starling.epochs, starling.steps))
    monkeypatch.setattr(starling, "wrap", lambda optimizer, _: optimizer)
    alone = train(lambda total, _: range(total), range)
    # The agent holds a variance as its square root.
    torch.testing.assert_close(followed.pop("1.running_var"), alone.pop("1.running_var"))
    torch.testing.assert_close(followed, alone, rtol=0, atol=0)


@real
@pytest.mark.parametrize("follows", [True, False])
def test_a_late_peer_continues_the_schedule(tmp_path, follows):
    def script(pace):
        model, rates = torch.nn.Linear(4, 1), {}
        optimizer = starling.wrap(torch.optim.SGD(model.parameters(), 0.1), model)
        optimizer.mesh.state.add(scheduler=(scheduler := linear(optimizer, 200)))
        for step in starling.steps(200) if follows else range(optimizer.mesh.steps, 200):
            rates[int(step)] = scheduler.get_last_lr()[0]
            optimizer.zero_grad()
            (model(torch.randn(8, 4)) - torch.randn(8, 1)).square().mean().backward()
            optimizer.step()
            scheduler.step()
            pace(step)
        return rates, model.state_dict()

    (_, first), (rates, late) = join_late(tmp_path, script, 40)
    steps = list(rates)[0 if follows else 3 :]
    assert steps[0] >= 30 and steps[-1] == 199
    assert [rates[step] for step in steps] == pytest.approx([0.1 * (1 - step / 200) for step in steps])
    if follows:
        torch.testing.assert_close(first, late, rtol=0, atol=0)


def test_all_ranks_get_the_same_steps_and_gain(tmp_path, monkeypatch):
    def rank(i):
        distributed.init_process_group("gloo", f"file://{tmp_path}/group", rank=i, world_size=2)
        model, optimizer = parts(rate=1.0)
        used = [(int(step), update(model, optimizer)) for total in (12, 2) for step in starling.steps(total)]
        optimizer.mesh.close()
        assert used == [(0, 1), (1, 4), (5, 4), (9, 4), (11, 0), (0, 4), (1, 0)], used

    monkeypatch.setattr(starling.Mesh, "current", None)
    monkeypatch.setenv("GLOO_SOCKET_IFNAME", "lo")
    with agent(tmp_path, *[Run(4, 0).talk] * 2) as at:
        monkeypatch.setenv("STARLING_SOCKET", at)
        ranks = [multiprocessing.get_context("fork").Process(target=rank, args=(i,), daemon=True) for i in range(2)]
        for each in ranks:
            each.start()
        for each in ranks:
            each.join(PATIENCE)
    assert [each.exitcode for each in ranks] == [0, 0]


def test_a_loop_that_the_run_has_passed_gets_one_warning(tmp_path, monkeypatch, caplog):
    with clocked(tmp_path, monkeypatch, start=14):
        model = torch.nn.Linear(4, 1)
        optimizer = starling.wrap(torch.optim.SGD(model.parameters(), 0.1), model)
        assert not list(starling.steps(12))
        starling.pytorch.leave(optimizer.mesh)
    assert [r.message.partition(",")[0] for r in caplog.records] == ["the run has already finished these 12 steps"]
