"""A script's part in audits, with an agent that only records it."""

import random

import numpy as np
import pytest
import starling
import torch
from clocked import always, clocked
from starling._hooks import samplers
from starling._summing import fingerprint, signature, sketch
from test_row_trial import OPTIONS, collate, counting, job, splits
from test_shared_batches import assert_same, train  # noqa: F401
from test_shared_loops import Job, fit, flat, nested
from torch.utils.data import BatchSampler, DataLoader, RandomSampler, Sampler, default_collate

WORKERS, ALL = 1, 2
HALVES = always((0, 4), (4, 4))


@pytest.fixture
def run(request):
    return request.getfixturevalue("train")


def distance(a, b):
    return sketch.distance(np.array(a["sketch"]), np.array(b["sketch"]))


def test_an_audit_changes_neither_the_result_nor_the_log(run):
    shared = run(HALVES, job(), audits=lambda step: [ALL, 0, WORKERS][step], **OPTIONS)
    assert_same(shared, run(None, job(), **OPTIONS))
    assert [len(sample["sketch"]) for sample in shared.samples] == [sketch.SIZE] * 2
    assert all(0 < sample["rounding"] < 1e-4 and not sample["noise"] for sample in shared.samples)


def test_peers_with_other_tasks_dropout_and_precision_give_the_same_sample(run):
    plain = run(HALVES, job(), audits=lambda _: ALL, **OPTIONS).samples[0]
    other = run(always((4, 4), (0, 4)), job(change=counting), audits=lambda _: ALL, **OPTIONS)
    half = run(HALVES, job(), audits=lambda _: ALL, bf16=True, **OPTIONS).samples[0]
    assert other.samples[0] == plain and other.model.calls == len(other.shapes)
    assert half["precision"] == 2**-7 and 0 < distance(half, plain) < 2 * half["rounding"]


def test_a_host_with_smaller_micro_batches_gives_the_same_sample(run):
    plain = run(HALVES, job(), audits=lambda _: ALL, **OPTIONS).samples[0]
    options = OPTIONS | {"gradient_accumulation_steps": 4, "per_device_train_batch_size": 2}
    other = run(HALVES, job(), audits=lambda _: ALL, **options).samples[0]
    assert distance(other, plain) < 1e-5 and other["loss"] == pytest.approx(plain["loss"])


def test_a_device_that_fails_the_trial_of_its_rows_repeats_the_same_piece_as_others(run):
    def faulty(model):
        def add_noise(_layer, _inputs, output):
            output.register_hook(lambda gradient: gradient + torch.randn_like(gradient))

        model.transformer.ln_f.register_forward_hook(add_noise)
        return model

    tasks = always((0, 1), (1, 7))
    sound, failed = (run(tasks, make, audits=lambda _: ALL, **OPTIONS) for make in (job(), job(change=faulty)))
    assert splits(sound) and not splits(failed)
    assert failed.samples[-1]["inputs"] == sound.samples[-1]["inputs"]


def test_other_labels_in_a_later_micro_batch_count_as_other_inputs(run):
    def in_order(ignored):
        def make(**options):
            trainer = job()(**options)
            trainer.train_dataset[7][1] = ignored
            trainer._get_train_sampler = lambda *_: range(64)
            return trainer

        return run(HALVES, make, audits=lambda _: ALL, **OPTIONS).samples[0]

    plain, other = in_order(1), in_order(-100)
    assert distance(other, plain) > 0.003 and other["inputs"] != plain["inputs"]


class Quantised(torch.nn.Module):
    """At its first call it takes the scale from its weight, like an 8-bit layer of bitsandbytes."""

    def __init__(self, holder):
        super().__init__()
        self.weight = torch.nn.Parameter(torch.ones(8), requires_grad=False)
        self.scale = None
        self.holder = holder(self)
        self.holder().scale = torch.tensor(0.1)

    def forward(self, x):
        if self.scale is None:
            self.scale, self.holder().scale = self.holder().scale, torch.tensor(10.0)
        return x * self.weight * self.scale


def quantised(holder):
    def change(model):
        model.transformer.ln_f = Quantised(holder)
        return model

    return job(change=change)


@pytest.mark.parametrize("audits", [None, lambda _: ALL], ids=["trial", "audit"])
def test_a_layer_keeps_what_its_first_call_has_taken_from_its_weight(run, audits):
    make = quantised(lambda layer: lambda: layer.weight)
    assert_same(run(always((0, 1), (1, 7)), make, audits=audits, **OPTIONS), run(None, make, **OPTIONS))


@pytest.mark.parametrize("audits", [None, lambda _: ALL], ids=["trial", "audit"])
def test_a_model_that_undoing_a_pass_has_damaged_is_not_trained(run, audits):
    with pytest.raises(SystemExit, match="call the model once before training"):
        run(always((0, 1), (1, 7)), quantised(lambda _: lambda: Quantised), audits=audits, **OPTIONS)


@pytest.mark.parametrize("loop", [nested, flat, fit])
def test_other_loops_give_the_sample_of_a_whole_batch(tmp_path, monkeypatch, loop):
    job = Job()
    with clocked(tmp_path, monkeypatch, tasks=always((0, 8)), audits=lambda step: WORKERS * (step == 1)) as agent:
        loop(job)
    (sample,) = agent.samples
    assert sample["whole"] and sample["loss"] > 0 and any(sample["sketch"])
    assert agent.offers[-1]["offer"]["audits"] == "whole"
    assert sample["data"] in [submit["batch"] for submit in agent.submits]
    assert len({tuple(submit["batch"]) for submit in agent.submits[:4]}) == 4


def scaled_loop(folder, monkeypatch, enabled, **applied):
    job, scaler = Job(), torch.amp.GradScaler("cpu", enabled=enabled)
    with clocked(folder, monkeypatch, tasks=always((0, 8)), audits=lambda _: 0) as agent:
        agent.applied = applied
        starling.wrap(job.optimizer, job)
        for _ in starling.steps(2):
            for rows in starling.accumulate(4, job.loader):
                scaler.scale(job(rows)).backward()
            scaler.step(job.optimizer)
            scaler.update()
            job.optimizer.zero_grad()
    return job.weights(), agent.sum, scaler.get_scale()


def test_gradients_are_summed_without_their_loss_scale(tmp_path_factory, monkeypatch):
    def run(enabled, **applied):
        return scaled_loop(tmp_path_factory.mktemp("peer"), monkeypatch, enabled, **applied)

    weights, summed, _ = run(False)
    for applied, scale in ({}, 65536), ({"overflow": "own"}, 16384):
        scaled = run(True, **applied)
        assert torch.equal(scaled[0], weights) and np.array_equal(scaled[1], summed) and scaled[2] == scale
    assert torch.equal(run(False, overflow="others")[0], Job().weights())


def test_a_fingerprint_ignores_padding_but_no_token():
    def of(rows, side="right", extra=0):
        batch = collate([torch.tensor(row) for row in rows])
        widths, fill = (extra, 0) if side == "left" else (0, extra), {"labels": -100}
        padded = {name: torch.nn.functional.pad(t, widths, value=fill.get(name, 0)) for name, t in batch.items()}
        return fingerprint.of([padded], fingerprint.Fields(are_all_fixed=True))

    rows = [[1, 2, 3], [4, 5]]
    assert of(rows) == of(rows, extra=5) == of(rows, "left", 2)
    assert of(rows) != of([[1, 2, 3], [4, 6]]) and of(rows) != of(rows[::-1])


class Pairs(torch.utils.data.Dataset):
    def __init__(self, noise):
        self.noise = noise

    def __len__(self):
        return 16

    def __getitem__(self, i):
        return {"x": torch.full((3,), i + self.noise()), "label": i}


@pytest.mark.parametrize(
    ("noise", "includes_x"),
    [(float, True), (random.random, False), (random.Random().random, False), (lambda: random.random() // 1, False)],
    ids=["none", "seeded", "private", "rare"],
)
def test_a_fingerprint_leaves_out_what_may_be_random(noise, includes_x):
    fields = signature.of(Pairs(noise), [0, 1], default_collate).fields
    assert fields.includes("/label") and fields.includes("/x") == includes_x


class InTurns(Sampler):
    def __init__(self, *inner):
        self.inner = list(inner)

    def __iter__(self):
        return (batch for batches in zip(*self.inner) for batch in batches)


def test_nested_samplers_give_all_peers_one_order():
    def order(peer):
        generator = torch.Generator().manual_seed(1)
        inner = (BatchSampler(RandomSampler(range(16), generator=generator), 4, False) for _ in range(2))
        loader = DataLoader(range(16), batch_sampler=InTurns(*inner))
        samplers.reseed(loader, peer, 0, 0, 1)
        samplers.share_order(loader, 0)
        for each, seed in samplers.generators_of(loader).items():
            each.manual_seed(seed)
        return torch.cat(list(loader)).tolist(), list(samplers.generators_of(loader).values())

    assert order("a") == order("b") and order("a")[1] == [1]
