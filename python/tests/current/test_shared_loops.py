"""Plain loops, accelerate and Lightning train their portion of each batch."""

import multiprocessing

import accelerate
import lightning
import pytest
import starling
import torch
from clocked import clocked
from forked import Host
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
OBSERVED = (flat, accelerated)  # these take their first step whole


def portion(first, count, noise=1):
    return lambda step: {"first": first, "count": count, "of": 4, "noise": noise}


@pytest.fixture
def train(tmp_path_factory, monkeypatch):
    """Train with an agent that gives a portion for each step or, for None, without an agent."""

    def run(loop, portions, start=0, advance=1, **options):
        accelerate.state.AcceleratorState._reset_state(True)
        accelerate.state.GradientState._reset_state()
        job = Job(**options)
        if portions is None:
            loop(job)
            return job
        with clocked(tmp_path_factory.mktemp("peer"), monkeypatch, advance, start, portions=portions) as agent:
            loop(job)
        for worker in multiprocessing.active_children():  # a loader that is collected would wait 5 s for each
            worker.terminate()
        job.messages = agent.steps
        return job

    return run


@pytest.mark.parametrize("loop", LOOPS)
def test_a_lone_peer_has_the_bits_of_the_script(train, loop):
    shared = train(loop, portion(0, 4), rows=35)
    assert torch.equal(shared.weights(), train(loop, None, rows=35).weights())
    assert {(body["batch"]["rows"], body.get("stride")) for body in shared.messages} == {(8, None)}


@pytest.mark.parametrize("loop", LOOPS)
@pytest.mark.parametrize("loader", [{}, {"num_workers": 1, "persistent_workers": True}])
def test_the_peers_train_each_row_once_in_an_epoch(train, loop, loader):
    a, b = (train(loop, each, shuffle=True, **loader).seen for each in (portion(0, 1), portion(1, 3)))
    epochs = a[-16:-8] + b[-48:-24], a[-8:] + b[-24:]
    assert sorted(epochs[0]) == sorted(epochs[1]) == list(range(32))
    assert epochs[0] != epochs[1]


@pytest.mark.parametrize("loop", [*LOOPS, with_a_penalty, with_one_backward_pass])
def test_the_average_of_sgd_is_the_step_of_the_script(train, loop):
    options = {"epochs": 1, "rows": 16 if loop in OBSERVED else 8}
    a, b, alone = (train(loop, each, **options).weights() for each in (portion(0, 1, 1.9), portion(1, 3, 1.1), None))
    assert not torch.allclose(a, alone)
    torch.testing.assert_close((a + 3 * b) / 4, alone)


@pytest.mark.parametrize("loop", LOOPS)
def test_clipping_sees_the_scaled_gradient(train, loop):
    options = {"epochs": 1, "rows": 16 if loop in OBSERVED else 8, "clip": 0.1}
    norms = []

    def watched(job):
        def record(*_):
            norms.append(parameters_to_vector([p.grad for p in job.parameters()]).norm().item())

        job.optimizer.register_step_post_hook(record)
        loop(job)

    assert train(watched, portion(0, 1, 1.5), **options).messages[-1]["batch"]["work"] > 0
    assert norms[-1] == pytest.approx(0.1, rel=1e-3)


@pytest.mark.parametrize("loop", LOOPS)
def test_a_short_last_batch_is_covered(train, loop):
    peers = [train(loop, portion(i, 1), rows=19, epochs=2) for i in range(4)]
    assert {row for peer in peers for row in peer.seen} == set(range(19))
    assert {peer.scheduler.last_epoch for peer in peers} == {train(loop, None, rows=19, epochs=2).scheduler.last_epoch}


@pytest.mark.parametrize("loop", LOOPS)
def test_a_joining_peer_reads_the_batch_of_the_run(train, loop):
    first, joined = (train(loop, portion(0, 4), start=start, shuffle=True) for start in (0, 6))
    assert joined.seen == first.seen[6 * 8 :]
    assert joined.scheduler.last_epoch == 12


@pytest.mark.parametrize("loop", LOOPS)
@pytest.mark.parametrize("advance", [2, 3])
def test_a_member_of_a_team_reads_the_batch_at_its_clock(train, loop, advance):
    whole, member = (train(loop, portion(0, 4), advance=each, shuffle=True, epochs=8) for each in (1, advance))
    steps = range(1, 32, advance)[2:]  # a plain loop skips nothing until it has watched its scheduler
    expected = [row for step in steps for row in whole.seen[8 * step : 8 * step + 8]]
    assert member.seen[24 : 24 + len(expected)] == expected
    assert member.scheduler.last_epoch == 32


@pytest.mark.parametrize("loop", LOOPS)
def test_a_peer_returns_to_the_common_order(train, loop):
    common = train(loop, portion(0, 4), shuffle=True).seen
    own = train(loop, lambda step: None if 2 <= step < 6 else portion(0, 4)(step), shuffle=True).seen
    assert [own[i : i + 8] == common[i : i + 8] for i in range(0, 96, 8)] == [True] * 2 + [False] * 4 + [True] * 6


@pytest.mark.parametrize("loop", LOOPS)
def test_whole_batches_follow_the_gain(train, loop):
    job = train(loop, lambda step: None, advance=3, epochs=9)
    assert len(job.messages) == 13
    assert job.seen[:96] == list(range(32)) * 3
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
    job = train(loop, portion(0, 1, 2))
    assert job.seen == list(range(32)) * 3
    assert not any("batch" in body for body in job.messages[1:])
    assert caplog.text.count(why) == 1


def cut_rows(rows, cut):
    """Return the portions of two peers, and None for the script alone."""

    def of_rows(first, count):
        return lambda step: {"first": first, "count": count, "of": rows, "noise": 1.3, "rows": True}

    return of_rows(0, cut), of_rows(cut, rows - cut), None


@pytest.mark.parametrize(("count", "cut"), [(1, 1), (4, 3)])
def test_a_loop_over_epochs_shares_rows_from_its_second_step(train, count, cut):
    rows = 2 * count
    a, b, alone = (
        train(lambda job: accelerated(job, count, True), each, epochs=1, rows=2 * rows) for each in cut_rows(rows, cut)
    )
    assert a.seen + b.seen[rows:] == alone.seen
    torch.testing.assert_close((cut * a.weights() + (rows - cut) * b.weights()) / rows, alone.weights())


def by_rows(job):
    starling.wrap(job.optimizer, job)
    for _ in starling.steps(1):
        for rows in starling.accumulate(1, job.loader, share_rows=True):
            job(rows).backward()
        job.step()


@pytest.mark.parametrize(
    ("loop", "rows", "cut"),
    [(by_rows, 2, 1), (lambda job: fit(job, 1, True), 2, 1), (lambda job: fit(job, 4, True), 8, 3)],
)
def test_rows_are_shared_on_request(train, loop, rows, cut):
    a, b, alone = (train(loop, each, epochs=1, rows=rows) for each in cut_rows(rows, cut))
    assert a.seen + b.seen == alone.seen
    assert a.messages[0]["batch"]["splits"]
    torch.testing.assert_close((cut * a.weights() + (rows - cut) * b.weights()) / rows, alone.weights())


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

    assert train(twice, portion(0, 4)).seen == list(range(32))
    assert "more than once in an iteration" in caplog.text


def test_inner_loops_over_two_loaders_are_not_shared(train, caplog):
    def twice(job):
        starling.wrap(job.optimizer, job)
        loaders = job.loader, Job().loader
        for _ in starling.steps(2):
            for loader in loaders:
                sum(map(job, starling.accumulate(4, loader))).backward()
            job.step()

    assert not any("batch" in body for body in train(twice, portion(0, 4)).messages)
    assert caplog.text.count("more than once in an iteration") == 1


def test_a_later_loop_continues_with_the_unread_batches(tmp_path, monkeypatch):
    job = Job()
    with clocked(tmp_path, monkeypatch, attaches=2, portions=portion(0, 4)):
        starling.wrap(job.optimizer, job)
        for steps in 1, 3:
            for _ in starling.steps(steps):
                sum(map(job, starling.accumulate(4, job.loader))).backward()
                job.step()
    assert job.seen == list(range(32))


def test_a_sampler_that_divides_the_data_keeps_its_part(train, caplog):
    sampler = torch.utils.data.DistributedSampler(range(32), num_replicas=2, rank=1)
    part = list(sampler)
    assert train(nested, portion(0, 1), sampler=sampler).seen == part * 3
    assert "its sampler divides the data" in caplog.text


@pytest.mark.parametrize("count", [0, 2.5, range(4)])
def test_the_count_must_be_a_positive_integer(count):
    with pytest.raises(ValueError, match="pass the micro-batches of a step"):
        starling.accumulate(count)


def test_real_peers_with_different_loops_end_with_one_model(tmp_path):
    def script(loop):
        job = Job(epochs=5)
        loop(job)
        return len(job.seen), job.weights()

    a, b = (Host(tmp_path / name, "sooner", min_peers=2) for name in "ab")
    a.start(lambda: script(nested))
    b.start(lambda: script(fit), beside=a)
    try:
        (rows_a, model_a), (rows_b, model_b) = a.result(), b.result()
    finally:
        b.kill()
    assert torch.equal(model_a, model_b)
    assert rows_a + rows_b < 2 * 5 * 32
