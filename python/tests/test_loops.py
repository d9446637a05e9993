"""Plain loops that follow the run's clock."""

import copy
import json
import math
import pickle
from itertools import chain

import numpy as np
import pytest
import starling
import torch
from agent import agent
from clocked import clocked
from starling import plain
from starling._loops.numbers import number
from torch import nn
from torch.optim import lr_scheduler
from torch.utils.data import DataLoader


def parts(join="wrap", rate=0.1):
    """Return a model whose weight falls by the learning rate in each step, and its optimizer."""
    model = nn.Linear(1, 1, bias=False).double()
    model.weight.data.zero_()
    optimizer = torch.optim.SGD(model.parameters(), rate)
    if join == "wrap":
        starling.wrap(optimizer, model)
    elif join == "session":
        starling.session(model)
    return model, optimizer


def update(model, optimizer):
    """Take a step, and return the rate that it has used."""
    before, model.weight.grad = model.weight.item(), torch.ones_like(model.weight)
    optimizer.step()
    if "mesh" not in vars(optimizer):
        starling.Mesh.current.step()
    return before - model.weight.item()


def linear(optimizer, total):
    return lr_scheduler.LambdaLR(optimizer, lambda step: 1 - step / total)


def test_a_number_answers_for_those_that_were_skipped():
    for value in range(4, 30):
        for skipped in range(5):
            step, passed = number(value, skipped), range(value - skipped, value + 1)
            for test in (
                lambda s: s % 7 == 0,
                lambda s: not s % 7,
                lambda s: (s + 1) % 7 == 0,
                lambda s: (1 + s) % 7.0 == 0,
                lambda s: (s - 2) % np.int64(7) == 6,
                lambda s: s % 7 == 7,
                lambda s: s in (12, 20),
            ):
                assert bool(test(step)) == any(map(test, passed))
            assert (step % 7 != 0) != (step % 7 == 0)


def test_a_number_is_otherwise_an_integer():
    step = number(12, 3)
    assert (f"{step:04d} {step} {step!r}", json.dumps({step: step})) == ("0012 12 12", '{"12": 12}')
    assert (step + 0.5, step - step, 20 - step, step // 5, "abcde"[step % 5], step % 2.5) == (12.5, 0, 8, 2, "c", 2)
    assert {type(each) for each in (copy.deepcopy(step), plain.loads(pickle.dumps([step % 5]))[0])} == {int}


@pytest.mark.parametrize("stops_at", [50, 99])
def test_a_loop_that_has_stopped_training_warns(tmp_path, monkeypatch, caplog, stops_at):
    with clocked(tmp_path, monkeypatch, advance=1):
        model, optimizer = parts()
        for step in starling.steps(100):
            if step < stops_at:
                update(model, optimizer)
    assert ("took no training step" in caplog.text) == (stops_at == 50)


@pytest.mark.parametrize("join", ["wrap", "session"])
def test_gain_schedule_and_last_step(tmp_path, monkeypatch, caplog, join):
    with clocked(tmp_path, monkeypatch, advance=3.5) as run:
        model, optimizer = parts(join)
        scheduler, used, tens = linear(optimizer, 30), {}, []
        for step in starling.steps(30):
            used[int(step)] = update(model, optimizer)
            scheduler.step()
            if (step + 1) % 10 == 0:
                tens.append(int(step))
    own = {step: 0.1 * (1 - step / 30) for step in (0, 1, 2, 8, 11, 15, 18, 22, 25, 29)}
    assert used == pytest.approx({step: rate * (3.5 if step else 1) for step, rate in own.items()})
    assert [(body["rate"], body["total"]) for body in run.steps] == [(pytest.approx(r), 30) for r in own.values()]
    assert (tens, scheduler.last_epoch, caplog.text) == ([11, 22, 29], 30, "")


@pytest.mark.parametrize("advance", [1.3, 2, 3.5])
def test_two_branches_alternate(tmp_path, monkeypatch, advance):
    with clocked(tmp_path, monkeypatch, advance=advance):
        model, optimizer = parts("wrap")
        branches = []
        for step in starling.steps(60):
            update(model, optimizer)
            branches.append((step % 2 == 0, bool(step % 2), (step + 1) % 2 == 1))
    assert 10 < len(branches) < 55
    assert branches[:-1] == [(i % 2 == 0, i % 2 == 1, i % 2 == 0) for i in range(len(branches) - 1)]
    assert (step + 1) % 2 == 0  # work that is due at the end


def test_the_last_iteration_keeps_the_final_model(tmp_path, monkeypatch):
    model, states = nn.Sequential(nn.Linear(2, 2), nn.BatchNorm1d(2)), {}
    with clocked(tmp_path, monkeypatch, advance=8):
        optimizer = starling.wrap(torch.optim.SGD(model.parameters(), 0.1), model)
        scheduler = lr_scheduler.OneCycleLR(optimizer, 0.1, total_steps=30)
        for step in starling.steps(30):
            model(torch.randn(4, 2)).square().mean().backward()
            optimizer.step()
            scheduler.step()
            states[int(step)] = copy.deepcopy(model.state_dict())
    assert list(states) == [0, 1, 2, 17, 25, 29]
    torch.testing.assert_close(states[29], states[25], rtol=0, atol=0)


@pytest.mark.parametrize(("kind", "used"), [("Adam", 0.81), ("AdamW", 0.81), ("Adamax", 0.9)])
def test_adam_forgets_sooner_under_a_gain(tmp_path, monkeypatch, kind, used):
    seen, model = [], nn.Linear(2, 1)
    with clocked(tmp_path, monkeypatch, advance=3):
        optimizer = starling.wrap(getattr(torch.optim, kind)(model.parameters()), model)
        for _ in starling.steps(7):
            model(torch.ones(2)).sum().backward()
            optimizer.step(lambda: seen.append(optimizer.param_groups[0]["betas"]))
            assert optimizer.param_groups[0]["betas"] == (0.9, 0.999)
    assert seen[:2] == [(0.9, 0.999), (pytest.approx(used), 0.999)]


def test_a_tensor_rate_is_restored_in_place(tmp_path, monkeypatch):
    with clocked(tmp_path, monkeypatch, advance=3):
        model, optimizer = parts()
        rate = optimizer.param_groups[0]["lr"] = torch.tensor(0.1)
        used = [update(model, optimizer) for _ in starling.steps(7)]
    assert used[1] == pytest.approx(0.3) and optimizer.param_groups[0]["lr"] is rate and rate == torch.tensor(0.1)


@pytest.mark.parametrize("start", [0, 41])
@pytest.mark.parametrize("phase", [0, 3])
def test_gradient_accumulation_keeps_its_phase(tmp_path, monkeypatch, start, phase):
    with clocked(tmp_path, monkeypatch, advance=2.5, start=start) as run:
        model, optimizer = parts()
        scheduler, stepped, hundreds = linear(optimizer, 50), [], 0
        for i, step in enumerate(starling.steps(200)):
            if step % 4 == phase:
                stepped.append((i, int(step), scheduler.last_epoch))
                update(model, optimizer)
                scheduler.step()
                hundreds += (step + 1) % 100 == 0
    assert {b[0] - a[0] for a, b in zip(stepped, stepped[1:-1])} == {4} and len(stepped) < 25
    assert all(0 <= step // 4 - count <= 1 for _, step, count in stepped[3:])
    assert {body["stride"] for body in run.steps[1:]} == {4} and step == 199
    assert hundreds == 2 or phase == 0


def test_several_optimizer_steps_in_an_iteration_count_once(tmp_path, monkeypatch):
    with clocked(tmp_path, monkeypatch):
        model, optimizer = parts()
        used = [[update(model, optimizer) for _ in range(3)] for _ in starling.steps(5)]
    assert len(used) == 5 and used[:4] == [pytest.approx([0.1] * 3)] * 4


def test_a_joining_peer_begins_with_the_rate_of_the_run(tmp_path, monkeypatch):
    with clocked(tmp_path, monkeypatch, start=90.5):
        model, optimizer = parts()
        scheduler, used = lr_scheduler.CosineAnnealingLR(optimizer, 100), {}
        plateau = lr_scheduler.ReduceLROnPlateau(optimizer)
        for step in starling.steps(100):
            assert step != 50 and step % 50
            used[step] = update(model, optimizer)
            scheduler.step()
    assert used == pytest.approx({step: 0.05 * (1 + math.cos(math.pi * step / 100)) for step in range(90, 100)})
    assert plateau.last_epoch == 0


@pytest.mark.parametrize(("start", "attaches", "expected"), [(0, 2, [*range(4), *range(3)]), (5, 1, [1, 2])])
def test_a_second_loop_continues_the_run(tmp_path, monkeypatch, start, attaches, expected):
    with clocked(tmp_path, monkeypatch, start=start, attaches=attaches) as run:
        model, optimizer = parts()
        trained = [step for total in (4, 3) for step in starling.steps(total) if update(model, optimizer)]
    assert trained == expected and run.steps[-1]["total"] == run.clock == 7


def test_steps_before_the_loop_are_not_part_of_it(tmp_path, monkeypatch):
    with clocked(tmp_path, monkeypatch) as run:
        model, optimizer = parts()
        trained = [step for step in chain(range(2), starling.steps(3)) if update(model, optimizer)]
    assert trained == [0, 1, 0, 1, 2] and run.clock == 5


def train(epochs, steps):
    torch.manual_seed(0)
    model = nn.Sequential(nn.Linear(3, 4), nn.BatchNorm1d(4), nn.Linear(4, 1))
    loader = DataLoader(torch.randn(20, 3), 4)
    optimizer = starling.wrap(torch.optim.AdamW(model.parameters(), 0.01), model)
    each_step, each_epoch = linear(optimizer, 12), lr_scheduler.ExponentialLR(optimizer, 0.5)

    def learn(x):
        model(x).square().mean().backward()
        optimizer.step()
        optimizer.zero_grad()

    for _ in epochs(3, loader):
        for x in loader:
            learn(x)
        each_epoch.step()
    for step in steps(12):
        learn(loader.dataset[step : step + 4])
        each_step.step()
    return model.state_dict()


def test_a_lone_peer_trains_exactly_as_without_starling(tmp_path, monkeypatch):
    with clocked(tmp_path, monkeypatch, attaches=2):
        followed = train(starling.epochs, starling.steps)
    monkeypatch.setattr(starling, "wrap", lambda optimizer, _: optimizer)
    torch.testing.assert_close(followed, train(lambda total, _: range(total), range), rtol=0, atol=0)


@pytest.mark.parametrize(("advance", "start"), [(3, 0), (3, 25), (23, 0)])
@pytest.mark.parametrize("per_step", [False, True])
def test_epochs_end_with_those_of_the_run(tmp_path, monkeypatch, advance, start, per_step):
    with clocked(tmp_path, monkeypatch, advance, start) as run:
        model, optimizer = parts()
        scheduler = linear(optimizer, 60) if per_step else lr_scheduler.StepLR(optimizer, 1, 0.5)
        loader, read, epochs = DataLoader(range(10)), [], []
        for epoch in starling.epochs(6, loader):
            for batch in loader:
                assert scheduler.last_epoch // (10 if per_step else 1) == int(epoch)
                read.append(int(batch))
                update(model, optimizer)
                if per_step:
                    scheduler.step()
            assert len([*loader]) == 10
            if not per_step:
                scheduler.step()
            epochs.append(epoch)
    assert all(epoch in epochs for epoch in range(start // 10, 6)) and int(epochs[-1]) == 5
    assert read == [i % 10 for i in range(len(read))] and len(read) <= 60 / advance + 4
    assert scheduler.last_epoch == (60 if per_step else 6) and run.clock == 60


def test_a_look_at_one_batch_is_not_the_inner_loop(tmp_path, monkeypatch):
    with clocked(tmp_path, monkeypatch) as run:
        model, optimizer = parts()
        loader, read = DataLoader(range(4)), []
        for _ in starling.epochs(2, loader):
            next(iter(loader))
            read += [int(batch) for batch in loader if update(model, optimizer)]
    assert read == [0, 1, 2, 3] * 2 and len(run.steps) == run.clock == 8


def test_a_loop_over_another_loader_trains_without_the_clock(tmp_path, monkeypatch, caplog):
    with clocked(tmp_path, monkeypatch, advance=3) as run:
        model, optimizer = parts()
        used = [update(model, optimizer) for _ in starling.epochs(3, DataLoader(range(4))) for _ in range(4)]
    assert used == pytest.approx([0.1] * 12) and len(run.steps) == 12 and not run.total
    assert caplog.text.count("give starling.epochs the loader that it reads") == 1


def test_an_epoch_has_the_length_of_the_whole_dataset(tmp_path, monkeypatch):
    with clocked(tmp_path, monkeypatch) as run:
        model, optimizer = parts()
        loader = DataLoader(range(12), sampler=starling.DistributedSampler(12))
        optimizer.mesh.data = starling.Data(of=3)
        counts = [len([update(model, optimizer) for _ in loader]) for _ in starling.epochs(2, loader)]
    assert counts == [12, 12] and run.steps[0]["total"] == 24


def test_arrays_get_the_gain_by_a_larger_change(tmp_path, monkeypatch):
    arrays, seen = {"w": np.zeros(2, np.float32), "count": np.zeros(1, np.int64)}, {}
    with clocked(tmp_path, monkeypatch, advance=4), starling.session(arrays, parameters="shared") as mesh:
        for step in starling.steps(12):
            arrays["w"] -= 1
            arrays["count"] += 1
            mesh.step()
            seen[int(step)] = arrays["w"][0], arrays["count"][0]
    assert seen == {0: (-1, 1), 1: (-5, 2), 5: (-9, 3), 9: (-13, 4), 11: (-13, 4)}


def test_without_a_clock_the_loop_counts_the_peers_own_steps(tmp_path):
    def talk(a):
        a.welcome()
        a.turn(step=3)
        assert a.turn(step=4).keys() <= {"kind", "steps"}
        a.turn("stop", 5, why="signal")
        a.expect("bye")

    with agent(tmp_path, talk) as at, starling.session({"w": np.zeros(1, np.float32)}, socket=at) as mesh:
        assert [step for step in starling.steps(9) if mesh.step() is not None] == [3, 4]


def test_totals_are_checked_as_by_range(monkeypatch):
    monkeypatch.setattr(starling.Mesh, "current", None)
    assert [[*starling.steps(total)] for total in (0, -1, np.int64(2))] == [[], [], [0, 1]]
    with pytest.raises(TypeError, match="got 1000.0: pass the number of steps as an integer"):
        starling.steps(1e3)
    with pytest.raises(TypeError, match="without a length"):
        starling.epochs(2, iter([]))


@pytest.mark.parametrize(("resumes", "per_step", "count"), [(True, True, 100), (False, True, 10), (True, False, 0)])
def test_a_loop_from_mesh_steps_gets_no_gain_but_the_schedule(tmp_path, monkeypatch, resumes, per_step, count):
    with clocked(tmp_path, monkeypatch, advance=3, start=90) as run:
        model, optimizer = parts()
        optimizer.mesh.state.add(scheduler=(scheduler := linear(optimizer, 100)))
        used = []
        for _ in range(optimizer.mesh.steps, 100) if resumes else range(10):
            used.append(update(model, optimizer))
            if per_step:
                scheduler.step()
    assert scheduler.last_epoch == count and not any("total" in body for body in run.steps)
    assert [body["rate"] for body in run.steps] == pytest.approx(used)


def test_steps_that_no_optimizer_reports_get_the_gain(tmp_path, monkeypatch):
    """The replay of a CUDA graph runs no Python."""
    with clocked(tmp_path, monkeypatch, advance=2):
        (model, _optimizer), moves = parts("session"), []
        for _ in starling.steps(100):
            before = model.weight.item()
            model.weight.data += 1
            starling.Mesh.current.step()
            moves.append(model.weight.item() - before)
    assert moves[30:40] == [2] * 10
