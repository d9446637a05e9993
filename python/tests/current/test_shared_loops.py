"""Plain loops, accelerate and Lightning train their portion of each batch."""

import multiprocessing
import random

import accelerate
import lightning
import pytest
import starling
import torch
from clocked import always, clocked
from starling._loops.sharing import select_rows
from starling.lightning import MeshCallback
from torch.nn.utils import clip_grad_norm_, parameters_to_vector
from torch.utils.data import DataLoader


class Job(lightning.LightningModule):
    """A step has four micro-batches of two rows."""

    def __init__(self, rows=32, epochs=3, shuffle=False, clip=1e9, **loader):
        super().__init__()
        torch.manual_seed(0)
        self.layer = torch.nn.Linear(1, 2)
        self.loader = DataLoader(torch.arange(rows), batch_size=2, shuffle=shuffle, **loader)
        self.optimizer = torch.optim.SGD(self.parameters(), 0.1, weight_decay=0.1)
        self.scheduler = torch.optim.lr_scheduler.LambdaLR(self.optimizer, lambda step: 1 / (1 + step))
        self.epochs = epochs
        self.clip = clip
        self.seen = []

    def forward(self, rows):
        self.seen += rows.tolist()
        return self.layer(rows[:, None] / 16).square().mean()

    def step(self):
        clip_grad_norm_(self.parameters(), self.clip)
        self.optimizer.step()
        self.optimizer.zero_grad()
        self.scheduler.step()

    def training_step(self, batch, index):
        return {"loss": self(batch), "rows": batch}

    def on_train_batch_end(self, outputs, batch, index):
        assert torch.equal(outputs["rows"], batch)

    def configure_optimizers(self):
        return [self.optimizer], [{"scheduler": self.scheduler, "interval": "step"}]

    def weights(self):
        return parameters_to_vector(self.parameters()).detach()


def nested(job):
    starling.wrap(job.optimizer, job)
    for _ in starling.steps(job.epochs * len(job.loader) // 4):
        for rows in starling.accumulate(4, job.loader):
            (job(rows) / 4).backward()
        job.step()


def with_a_penalty(job):
    starling.wrap(job.optimizer, job)
    for _ in starling.steps(1):
        for i in starling.accumulate(4):
            (job(torch.arange(8)[i::4]) / 4).backward()
        job.layer.weight.abs().sum().backward()
        job.step()


def with_one_backward_pass(job):
    starling.wrap(job.optimizer, job)
    for _ in starling.steps(1):
        sum(job(rows) / 4 for rows in starling.accumulate(4, job.loader)).backward()
        job.step()


def flat(job, numbered=starling.enumerate, period=4, each=lambda job: None):
    starling.wrap(job.optimizer, job)
    for _ in starling.epochs(job.epochs, job.loader, accumulation=4):
        for i, rows in numbered(job.loader, 1):
            (job(rows) / 4).backward()
            each(job)
            if i % period == 0 or i == len(job.loader):
                job.step()


def accelerated(job, count=4, share_rows=False):
    accelerator = accelerate.Accelerator(cpu=True, gradient_accumulation_steps=count)
    model, optimizer, loader, scheduler = accelerator.prepare(job, job.optimizer, job.loader, job.scheduler)
    optimizer = starling.wrap(optimizer, model)
    for _ in starling.epochs(job.epochs, loader, share_rows=share_rows):
        for rows in loader:
            with accelerator.accumulate(model):
                accelerator.backward(model(rows))
                if accelerator.sync_gradients:
                    accelerator.clip_grad_norm_(model.parameters(), job.clip)
                optimizer.step()
                scheduler.step()
                optimizer.zero_grad()


def fit(job, count=4, share_rows=False, **options):
    quiet = dict.fromkeys(["logger", "enable_checkpointing", "enable_progress_bar", "enable_model_summary"], False)
    options.update(max_epochs=job.epochs, accumulate_grad_batches=count, gradient_clip_val=job.clip, **quiet)
    lightning.Trainer(accelerator="cpu", callbacks=[MeshCallback(share_rows=share_rows)], **options).fit(
        job, job.loader
    )


LOOPS = [nested, flat, accelerated, fit]


@pytest.fixture
def train(tmp_path_factory, monkeypatch):
    """Train with an agent that gives the tasks of each step or, for None, without an agent."""

    def run(loop, tasks, start=0, advance=1, **options):
        accelerate.state.AcceleratorState._reset_state(True)
        accelerate.state.GradientState._reset_state()
        job = Job(**options)
        if tasks is None:
            loop(job)
            return job
        with clocked(tmp_path_factory.mktemp("peer"), monkeypatch, advance, start, tasks=tasks) as agent:
            loop(job)
        for worker in multiprocessing.active_children():  # a loader that is collected would wait 5 s for each
            worker.terminate()
        job.messages = agent.steps
        return job

    return run


@pytest.mark.parametrize("loop", LOOPS)
def test_a_lone_peer_has_the_bits_of_the_script(train, loop):
    shared = train(loop, always("alone"), rows=35, shuffle=True)
    assert torch.equal(shared.weights(), train(loop, None, rows=35, shuffle=True).weights())
    assert {(body["batch"]["rows"], body.get("stride")) for body in shared.messages} == {(8, None)}


@pytest.mark.parametrize("loop", LOOPS)
@pytest.mark.parametrize("loader", [{}, {"num_workers": 1, "persistent_workers": True}])
def test_the_peers_train_each_row_once_in_an_epoch(train, loop, loader):
    a, b = (train(loop, each, shuffle=True, **loader).seen for each in (always((0, 2)), always((2, 6))))
    epochs = a[-16:-8] + b[-48:-24], a[-8:] + b[-24:]
    assert sorted(epochs[0]) == sorted(epochs[1]) == list(range(32))
    assert epochs[0] != epochs[1]


@pytest.mark.parametrize("loop", LOOPS)
def test_a_joining_peer_reads_the_batch_of_the_run(train, loop):
    first, joined = (train(loop, always((0, 8)), start=start, shuffle=True) for start in (0, 6))
    assert joined.seen == first.seen[6 * 8 :]
    assert joined.scheduler.last_epoch == 12


def test_a_batch_that_changes_its_size_skips_no_row(train):
    def loop(job):
        starling.wrap(job.optimizer, job)
        for step in starling.steps(6):
            for rows in starling.accumulate(4 if 2 <= step < 4 else 2, job.loader):
                job(rows).backward()
            job.step()

    assert train(loop, always("alone")).seen == list(range(32))


@pytest.mark.parametrize("loop", LOOPS)
def test_a_peer_returns_to_the_common_order(train, loop):
    common = train(loop, always((0, 8)), shuffle=True).seen
    own = train(loop, lambda step: "whole" if 2 <= step < 6 else [(0, 8)], shuffle=True).seen
    assert [own[i : i + 8] == common[i : i + 8] for i in range(0, 96, 8)] == [True] * 2 + [False] * 4 + [True] * 6


@pytest.mark.parametrize("loop", LOOPS)
def test_whole_batches_follow_the_gain(train, loop):
    job = train(loop, always("whole"), advance=3, epochs=9)
    assert len(job.messages) == 13
    observed = 8 if loop in (flat, accelerated) else 0  # their first batch is the same at all peers
    assert job.seen[observed:][:96] == list(range(32)) * 3
    assert job.scheduler.last_epoch == 36


@pytest.mark.parametrize(
    ("loop", "why"),
    [
        (lambda job: flat(job, numbered=enumerate), "uses neither starling.enumerate"),
        (lambda job: flat(job, period=2), "does not step after each 4 batches"),
        (lambda job: flat(job, each=lambda job: job.scheduler.step()), "steps a scheduler after each micro-batch"),
        (lambda job: fit(job, reload_dataloaders_every_n_epochs=1), "reads several loaders"),
    ],
)
def test_a_loop_that_sharing_would_change_trains_whole_batches(train, caplog, loop, why):
    job = train(loop, always((0, 2)))
    assert job.seen == list(range(32)) * 3
    assert not any("batch" in body for body in job.messages[1:])
    assert caplog.text.count(why) == 1


def by_rows(job):
    starling.wrap(job.optimizer, job)
    for _ in starling.steps(1):
        for rows in starling.accumulate(1, job.loader, share_rows=True):
            job(rows).backward()
        job.step()


@pytest.mark.parametrize(
    ("loop", "tasks"),
    [
        (nested, [(6, 2), (0, 6)]),
        (fit, [(6, 2), (0, 6)]),
        (with_a_penalty, [(3, 1), (0, 3)]),
        (by_rows, [(1, 1), (0, 1)]),
        (with_one_backward_pass, [(0, 8)]),
    ],
)
def test_a_backup_completes_the_batch(train, loop, tasks):
    shared, alone = (train(loop, each, rows=35, clip=2) for each in (always(*tasks), None))
    assert sorted(shared.seen) == sorted(alone.seen)
    torch.testing.assert_close(shared.weights(), alone.weights())
    assert shared.messages[-1]["batch"]["missed"] == 0


@pytest.mark.parametrize("loop", [flat, accelerated])
def test_a_loop_that_cannot_repeat_work_rescales_the_sum(train, loop):
    shared, alone = (train(loop, each, sampler=[9] * 32, clip=2) for each in (always((2, 2), (0, 2)), None))
    torch.testing.assert_close(shared.weights(), alone.weights())
    assert shared.messages[-1]["batch"]["missed"] == 11 * 6


class Buckets:
    def __len__(self):
        return 32

    def __iter__(self):
        return iter(random.sample(range(32), 32))


@pytest.mark.parametrize("loop", [nested, fit])
def test_a_sampler_that_uses_global_random_numbers_has_one_order(train, loop):
    first, joined = (train(loop, always((0, 8)), start=start, sampler=Buckets()).seen for start in (0, 6))
    assert joined == first[6 * 8 :]
    assert first[:32] != first[32:64]


def test_random_numbers_depend_on_the_micro_batch_and_not_on_the_peer(train):
    def draws(job):
        starling.wrap(job.optimizer, job)
        job.drawn = {}
        for step in starling.steps(2):
            for i in starling.accumulate(2):
                job.drawn[int(step), i] = torch.rand(()).item(), random.random()
                job(torch.ones(1)).backward()
            job.drawn[int(step)] = torch.rand(()).item(), random.random()
            job.step()

    a, b = (train(draws, always(*tasks)).drawn for tasks in ([(0, 2)], [(1, 1), (0, 1)]))
    assert a == b
    assert len(set(a.values())) == 6


def test_lbfgs_takes_whole_batches(train, caplog):
    def with_a_closure(job):
        def closure():
            optimizer.zero_grad()
            losses = [job(torch.arange(8)[i::4]) / 4 for i in starling.accumulate(4)]
            sum(losses).backward()
            return sum(losses)

        optimizer = starling.wrap(torch.optim.LBFGS(job.parameters(), 0.1, max_iter=3), job)
        for _ in starling.steps(3):
            optimizer.step(closure)

    torch.testing.assert_close(*(train(with_a_closure, each).weights() for each in (always((0, 4)), None)))
    assert caplog.text.count("more than once in an iteration") == 1


def test_sam_takes_whole_batches(train, caplog):
    def second_pass(job):
        with torch.no_grad():
            job.layer.bias += 0.01 * job.layer.bias.grad
        job.layer.bias.square().sum().backward()

    shared, alone = (train(lambda job: flat(job, each=second_pass), each) for each in (always((0, 2)), None))
    assert torch.equal(shared.weights(), alone.weights())
    assert caplog.text.count("needs a further gradient") == 1


def test_a_later_loop_that_shares_nothing_has_the_gain(tmp_path, monkeypatch):
    job, rates = Job(epochs=1), []
    job.optimizer.register_step_pre_hook(lambda optimizer, *_: rates.append(optimizer.param_groups[0]["lr"]))
    with clocked(tmp_path, monkeypatch, advance=3, attaches=2, tasks=always((0, 8))):
        nested(job)
        for _ in starling.steps(30):
            job(torch.ones(1)).backward()
            job.optimizer.step()
    assert rates[:4] == pytest.approx([0.1 / n for n in (1, 2, 3, 4)])
    assert rates[-1] == pytest.approx(3 * 0.1 / 5)


def test_only_tensors_of_rows_are_divided():
    x = torch.arange(3)
    assert select_rows((x, {"y": [x]}), [2], 3) == (2, {"y": [2]})
    for item in (x, ["a", "b", "c"]), {"x": x, "y": x[:2]}, x[0]:
        assert select_rows(item, [2], 3) is None
    with pytest.raises(ValueError, match="divides one batch"):
        starling.accumulate(2, Job().loader, share_rows=True)


def test_two_inner_loops_read_different_batches(train, caplog):
    def twice(job):
        starling.wrap(job.optimizer, job)
        for _ in starling.steps(2):
            for _ in range(2):
                sum(map(job, starling.accumulate(4, job.loader))).backward()
            job.step()

    assert train(twice, always((0, 8))).seen == list(range(32))
    assert "more than once in an iteration" in caplog.text


def test_inner_loops_over_two_loaders_are_not_shared(train, caplog):
    def twice(job):
        starling.wrap(job.optimizer, job)
        loaders = job.loader, Job().loader
        for _ in starling.steps(2):
            for loader in loaders:
                sum(map(job, starling.accumulate(4, loader))).backward()
            job.step()

    assert not any("batch" in body for body in train(twice, always((0, 8))).messages)
    assert caplog.text.count("more than once in an iteration") == 1


def test_a_later_loop_continues_with_the_unread_batches(tmp_path, monkeypatch):
    job = Job()
    with clocked(tmp_path, monkeypatch, attaches=2, tasks=always((0, 8))):
        starling.wrap(job.optimizer, job)
        for steps in 1, 3:
            for _ in starling.steps(steps):
                sum(map(job, starling.accumulate(4, job.loader))).backward()
                job.step()
    assert job.seen == list(range(32))


def test_a_sampler_that_divides_the_data_keeps_its_part(train, caplog):
    sampler = torch.utils.data.DistributedSampler(range(32), num_replicas=2, rank=1)
    part = list(sampler)
    assert train(nested, always((0, 2)), sampler=sampler).seen == part * 3
    assert "its sampler divides the data" in caplog.text


@pytest.mark.parametrize("count", [0, 2.5, range(4)])
def test_the_count_must_be_a_positive_integer(count):
    with pytest.raises(ValueError, match="pass the micro-batches of a step"):
        starling.accumulate(count)
