"""One peer of an unedited loop under starling run --loss, beside a fake agent."""

import itertools
import json
import os
import pathlib
import runpy
import sys

import pytest
import starling
import torch
from clocked import always, clocked
from starling._auto import command
from starling._declared import steps
from starling._declared.course import Course
from starling._declared.loop import Loop, scaler_class
from starling._declared.models import Calls
from starling._declared.passes import Pass, portion_of, whole
from starling._hooks import fetching, gradients
from starling._summing import turns
from starling._summing.step import SharedStep
from starling._unedited.loop import Loop as CallsLoop
from torch import nn
from torch.utils.data import DataLoader, dataloader

SCRIPT = pathlib.Path(__file__).parent / "scripts/unchanged/loop.py"
ROWS = list(range(16 * 12 + 3))
pytestmark = pytest.mark.skipif(torch.__version__ < "2.1", reason="--loss needs PyTorch 2.1")


@pytest.fixture
def rival():
    """Return the loop that divides calls. It divides nothing until it follows an optimizer."""
    loop = CallsLoop()
    yield loop
    loop.end()


@pytest.fixture
def install(monkeypatch, tmp_path, rival):
    """Return a function that patches PyTorch until the test ends."""
    patched = [(dataloader._BaseDataLoaderIter, name) for name in fetching.METHODS]
    patched += (torch.optim.Optimizer, "__init__"), (torch.autograd, "backward")
    for owner, name in *patched, (scaler_class(), "scale"):
        monkeypatch.setattr(owner, name, getattr(owner, name))
    monkeypatch.setattr(command, "_is_edited", lambda: False)
    monkeypatch.setattr(command, "_attached", set())
    monkeypatch.setattr(starling.Mesh, "current", None)
    monkeypatch.setenv(command.OWNER, "")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("time.sleep", lambda _: None)
    monkeypatch.setattr(steps, "TIMED_STEPS", 0)
    loop = Loop(is_sum=False, calls=rival)
    yield loop.install
    loop._calls.close()
    gradients.release()


def run_script(words):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sys, "argv", [str(SCRIPT), *words.split()])
        runpy.run_path(str(SCRIPT))
    return json.loads(pathlib.Path("result.json").read_text())


SCRIPTED = "torchscript " * hasattr(torch.jit, "script")  # PyTorch 2.16 has removed it


@pytest.mark.parametrize("words", ["", "accumulates", "stream", "two-optimizers alternates", SCRIPTED + "batchnorm"])
def test_a_peer_that_gets_all_rows_has_the_lone_result(install, tmp_path, monkeypatch, words):
    expected = run_script(words)
    install()
    with clocked(tmp_path, monkeypatch, tasks=always((0, 16))) as run:
        result = run_script(words)
    assert result["weights"] == pytest.approx(expected["weights"], abs=1e-6)
    assert result["trained"] == expected["trained"]
    assert [step["batch"]["position"] for step in run.steps] == list(range(1, len(run.steps) + 1))


@pytest.mark.parametrize("answer", [[(0, 16)], {"action": "alone", "steps": 5}])
def test_short_steps_have_a_common_turn_until_the_end_of_their_epoch(install, tmp_path, monkeypatch, answer):
    expected = run_script("")
    install()
    monkeypatch.setattr(turns, "MIN_INTERVAL", 1e6)
    monkeypatch.setattr(turns, "MAX_INTERVAL", 1e6)
    with clocked(tmp_path, monkeypatch, tasks=lambda _: answer) as run:
        run.skips_turns = True
        result = run_script("")
    assert result["weights"] == pytest.approx(expected["weights"], abs=1e-6)
    positions = [step["batch"]["position"] for step in run.steps]
    assert positions == list(itertools.accumulate(step["steps"] for step in run.steps))
    if isinstance(answer, dict):
        assert ([offer["step"] for offer in run.offers], positions[-1]) == (list(range(0, 38, 5)), 38)
    else:
        assert positions == [1, 12, 25, 38]


def test_the_first_shared_steps_time_whole_batches_and_submit_their_share(install, tmp_path, monkeypatch):
    expected = run_script("")["trained"]
    install()
    monkeypatch.setattr(steps, "TIMED_STEPS", 2)
    with clocked(tmp_path, monkeypatch, tasks=always((4, 4))) as run:
        trained = run_script("")["trained"]
    assert trained[:56] == expected[:48] + expected[52:56] + expected[68:72]
    assert [submit["whole"] for submit in run.submits[:3]] == [True, True, False]
    assert run.steps[2]["batch"]["missed"] == 3 * 12


def test_a_peer_trains_its_rows_and_evaluates_all(install, tmp_path, monkeypatch):
    expected = run_script("")["trained"]
    install()
    with clocked(tmp_path, monkeypatch, tasks=always((4, 4))):
        result = run_script("")
    assert result["trained"][:24] == expected[:16] + expected[20:24] + expected[36:40]
    assert result["evaluated"] == ROWS


@pytest.mark.parametrize(
    ("words", "cause"),
    [
        ("two-loaders", "reads two loaders"),
        ("no-loader", "without reading one"),
        ("no-optimizer", "without an optimizer"),
        ("thread", "another thread reads"),
        ("one-row", "at least 2 rows"),
        ("lbfgs", "several gradients within a step"),
    ],
)
def test_an_unfit_loop_stops_in_its_first_steps(install, words, cause):
    install()
    with pytest.raises(SystemExit, match=cause):
        run_script(words)


def test_calls_that_never_recur_leave_the_loop_to_its_loader(install, rival, tmp_path, monkeypatch):
    class Detector(nn.Linear):
        def forward(self, images, file):
            self.last_file = file
            return super().forward(images)

    install()
    model, sizes = Detector(1, 1), []
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    rival.add(optimizer)
    with clocked(tmp_path, monkeypatch, tasks=always((4, 4))):
        for number, images in enumerate(DataLoader(torch.ones(40 * 16, 1), 16)):
            sizes.append(len(images))
            model(images, f"{number}.png").mean().backward()
            optimizer.step()
    assert sizes == [16] * 2 + [4] * 38


def test_a_loop_that_skips_divided_batches_stops(install, tmp_path, monkeypatch):
    install()
    with clocked(tmp_path, monkeypatch, tasks=always((0, 8))) as run, pytest.raises(SystemExit, match="only full"):
        run_script("skips-short")
    assert not run.steps


def test_a_loop_may_skip_batches_whatever_their_size(install, tmp_path, monkeypatch):
    expected = run_script("limits")["trained"]
    install()
    with clocked(tmp_path, monkeypatch, tasks=always((0, 8))):
        trained = run_script("limits")["trained"]
    assert trained == [row for i, row in enumerate(expected) if i % 48 < 16 or i % 16 < 8]


def test_the_batch_before_a_break_is_not_taken_for_the_next_one(install, tmp_path, monkeypatch):
    expected = run_script("breaks")["trained"]
    install()
    with clocked(tmp_path, monkeypatch, tasks=always((0, 8))):
        trained = run_script("breaks")["trained"]
    assert trained == [row for i, row in enumerate(expected) if i < 16 or i % 16 < 8]


def test_a_loop_may_read_all_batches_of_a_step_at_once(install, tmp_path, monkeypatch):
    install()
    model = nn.Linear(1, 1)
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    sizes = []
    with clocked(tmp_path, monkeypatch, tasks=always((0, 2))):
        for batches in zip(*[iter(DataLoader(torch.ones(96, 1), 4))] * 8):
            for batch in batches:
                model(batch).mean().backward()
                sizes.append(len(batch))
            optimizer.step()
    assert sizes == [4] * 8 + [2] * 16


def test_a_peer_takes_the_exact_rate_of_the_first_and_notices_another_batch(caplog):
    theirs, own = (torch.optim.SGD(nn.Linear(1, 1).parameters(), rate) for rate in (1e-7 / 3, 0.1))
    figures = torch.tensor(Course(lambda: [theirs]).figures(), dtype=torch.float32).tolist()
    course = Course(lambda: [own])
    course.follow(figures)
    course.follow([0] * len(figures))
    assert own.param_groups[0]["lr"] == 1e-7 / 3 and not caplog.text
    course.count_batch()
    course.follow(figures)
    assert "skipped different batches" in caplog.text


def test_a_loop_stops_if_a_hook_has_moved(install, monkeypatch):
    monkeypatch.setattr(fetching, "METHODS", ("_moved",))
    monkeypatch.setattr(fetching.FETCH, "warned", True)
    install()
    with pytest.raises(SystemExit, match="this version of PyTorch"):
        run_script("")


def test_a_loop_cannot_resume(install, tmp_path, monkeypatch):
    install()
    with clocked(tmp_path, monkeypatch, start=7, tasks=always((0, 16))), pytest.raises(SystemExit, match="step 7"):
        run_script("")


def test_master_weights_are_refused(install, tmp_path, monkeypatch):
    install()
    model = nn.Linear(1, 1)
    master = nn.Parameter(model.weight.detach().clone())
    optimizer = torch.optim.SGD([master], 0.1)
    with clocked(tmp_path, monkeypatch, tasks=always((0, 2))), pytest.raises(SystemExit, match="master weights"):
        for batch in DataLoader(torch.ones(20, 1), 4):
            model(batch).mean().backward()
            master.grad = model.weight.grad
            optimizer.step()


def test_an_evaluation_with_backward_passes_sees_all_rows(install, tmp_path, monkeypatch):
    install()
    model = nn.Linear(1, 1)
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    training, held_out = (DataLoader(torch.ones(12, 1), 4) for _ in range(2))
    sizes = []
    with clocked(tmp_path, monkeypatch, tasks=always((0, 2))):
        for loader in training, held_out, training, held_out:
            for batch in loader:
                optimizer.zero_grad()
                model(batch).mean().backward()
                sizes.append(len(batch))
                if loader is training:
                    optimizer.step()
    assert sizes == [4, 2, 2, 4, 4, 4, 2, 2, 2, 4, 4, 4]


def numbered(rows):
    return torch.tensor(rows), os.getpid()


def pass_over(loader, optimizer=None, model=None):
    """Return the rows of each batch, and the numbers of the batches that this process has collated."""
    seen, own = [], []
    for number, (rows, process) in enumerate(loader):
        seen.append(rows.tolist())
        own += [number] * (process == os.getpid())
        if optimizer:
            model(rows[:, None].float()).mean().backward()
            optimizer.step()
    return seen, own


def ranges(starts, first, stop):
    return [list(range(start + first, start + stop)) for start in starts]


@pytest.mark.parametrize("persistent", [False, True])
def test_workers_collate_the_rows_that_the_peer_had_last(install, tmp_path, monkeypatch, persistent):
    install()
    model = nn.Linear(1, 1)
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    loader = DataLoader(range(46), 4, num_workers=1, collate_fn=numbered, persistent_workers=persistent)
    with clocked(tmp_path, monkeypatch, tasks=lambda step: [(0, 2) if step < 15 else (2, 2)]):
        first = pass_over(loader, optimizer, model)
        model.eval()
        evaluation = pass_over(loader)
        model.train()
        second = pass_over(loader, optimizer, model)
    assert first == ([[0, 1, 2, 3], *ranges(range(4, 44, 4), 0, 2), [44]], [1, 2, 3])
    assert evaluation == ([*ranges(range(0, 44, 4), 0, 4), [44, 45]], [])
    changed = ranges(range(4, 16, 4), 0, 2) + ranges(range(16, 44, 4), 2, 4)
    assert second == ([[0, 1, 2, 3], *changed, [45]], [0, 4, 5, 6])


def test_a_step_that_collates_again_is_not_timed(install, tmp_path, monkeypatch):
    install()
    model = nn.Linear(1, 1)
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    timed = []
    deviate = SharedStep.deviate
    monkeypatch.setattr(SharedStep, "deviate", lambda *args: timed.append(args[2]) or deviate(*args))
    with clocked(tmp_path, monkeypatch, tasks=always((0, 2))):
        pass_over(DataLoader(range(24), 4, num_workers=1, collate_fn=numbered), optimizer, model)
    assert timed == [False, False, False, True, True]


def test_an_evaluation_of_the_training_loader_gets_the_rows_that_workers_left_out(install, tmp_path, monkeypatch):
    install()
    model = nn.Linear(1, 1)
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    loader = DataLoader(range(32), 4, num_workers=1, collate_fn=numbered)
    with clocked(tmp_path, monkeypatch, tasks=always((0, 2))):
        pass_over(loader, optimizer, model)
        seen, own = pass_over(loader)
    assert sorted(row for rows in seen for row in rows) == list(range(32)) and own == [1, 2]


def test_a_loader_that_is_trained_late_first_has_whole_batches(install, tmp_path, monkeypatch):
    install()
    model = nn.Linear(1, 1)
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    with clocked(tmp_path, monkeypatch, tasks=always((0, 2))):
        loader = DataLoader(range(52), 4, num_workers=1, collate_fn=numbered)
        seen, _ = pass_over(itertools.islice(loader, 6, None), optimizer, model)
    assert [len(rows) for rows in seen] == [4, 4, 4, 2, 2, 2, 2]


def test_kept_batches_cannot_lack_rows_for_long(install, tmp_path, monkeypatch):
    install()
    with clocked(tmp_path, monkeypatch, tasks=always((0, 8))), pytest.raises(SystemExit, match="keeps its batches"):
        run_script("cycle")


def test_a_second_model_trains_on_whole_batches(install, tmp_path, monkeypatch, caplog):
    install()
    sizes = []
    with clocked(tmp_path, monkeypatch, tasks=always((0, 2))):
        for model in nn.Linear(1, 1), nn.Linear(1, 1):
            optimizer = torch.optim.SGD(model.parameters(), 0.1)
            for batch in DataLoader(torch.ones(12, 1), 4):
                model(batch).mean().backward()
                optimizer.step()
                sizes.append(len(batch))
    assert sizes == [4, 2, 2, 4, 4, 4] and "each peer trains on alone" in caplog.text


@pytest.mark.parametrize("least", [1, 2])
@pytest.mark.parametrize("cuts", [(0, 8, 16), (0, 1, 2, 16), (0, 5, 11, 15, 16)])
def test_the_portions_of_all_peers_cover_a_batch_of_any_size(least, cuts):
    for size in range(1, 40):
        portions = [portion_of(size, range(*ends), 16, least) for ends in zip(cuts, cuts[1:])]
        counted = [row for each in portions if each.share for row in each.rows]
        assert (counted if least == 1 else sorted(set(counted))) == list(range(size))
        assert sum(each.share for each in portions) == pytest.approx(1)
        assert all(len(each.rows) >= min(least, size) for each in portions)


def test_a_backward_pass_belongs_to_the_batch_before_those_read_ahead():
    this = Pass(None)
    this.portions = [whole(1), whole(2)]
    trained = [this.differentiate(None)]
    this.portions.append(whole(3))
    trained.append(this.differentiate(1))
    this.has_ended = True
    trained += this.differentiate(1), this.differentiate(1)
    assert [each.of for each in trained] == [1, 2, 3, 3] and not this.replays


def test_the_model_has_all_trained_parameters():
    inner, temperature = nn.Linear(1, 1), nn.Parameter(torch.ones(1))
    outer, calls = nn.Sequential(nn.Tanh(), inner), Calls()
    calls.open()
    nn.Linear(1, 1)(outer(torch.ones(1)))
    alone, both = (calls.model_of([*inner.parameters(), *more]) for more in ([], [temperature]))
    calls.close()
    assert alone is outer
    assert set(both.parameters()) == {*inner.parameters(), temperature}
