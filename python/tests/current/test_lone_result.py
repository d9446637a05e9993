"""Real peers that share batches end with the weights of one machine."""

import re
import time
from functools import partial

import accelerate
import bitsandbytes
import lion_pytorch
import prodigyopt
import pytest
import schedulefree
import starling
import torch
import trl
from datasets import Dataset
from forked import Host, together, wait_for
from starling.huggingface import MeshCallback
from test_huggingface import QUIET
from test_row_trial import job as with_padding
from test_shared_loops import Job, accelerated, fit, nested
from tokenizers import Tokenizer, models
from torch import nn
from torch.nn.utils import parameters_to_vector
from transformers import LlamaConfig, LlamaForCausalLM, PreTrainedTokenizerFast, Trainer, TrainingArguments

SHARED = "--set=train.batches=shared"
OPTIMIZERS = {
    "SGD": partial(torch.optim.SGD, lr=0.1, momentum=0.9),
    "AdamW": torch.optim.AdamW,
    "8-bit Adam": partial(bitsandbytes.optim.Adam8bit, min_8bit_size=1),
    "Adafactor": torch.optim.Adafactor,
    "Lion": lion_pytorch.Lion,
    "Muon": torch.optim.Muon,
    "Prodigy": partial(prodigyopt.Prodigy, d0=1e-3),
    "Schedule-Free": schedulefree.AdamWScheduleFree,
    "bf16": partial(torch.optim.AdamW, lr=0.02),
    "rarely used": torch.optim.AdamW,
    "sparse": torch.optim.SparseAdam,
}


@pytest.fixture(autouse=True)
def alone(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(starling.Mesh, "current", None)
    accelerate.state.AcceleratorState._reset_state(True)
    accelerate.state.GradientState._reset_state()


def joined(folder, script, recipe="auto"):
    """Start a second peer when the first has called its argument nine times. The first is slow until both have."""

    def pace(index):
        calls.append(None)
        if len(calls) == 9:
            (folder / ("joined" if index else "late")).touch()
        time.sleep(0.01 if index or len(calls) < 9 or (folder / "joined").exists() else 0.1)

    calls = []
    a, b = (Host(folder / name, "sooner", recipe=recipe, flags=(SHARED,)) for name in "ab")
    a.start(lambda: script(partial(pace, 0)))
    try:
        wait_for((folder / "late").exists)
        b.start(lambda: script(partial(pace, 1)), beside=a)
        try:
            return [a.result(), b.result()]
        finally:
            b.kill()
    finally:
        a.kill()


def with_all_optimizers(pace=lambda: None, order=(0, 1, 2, 3)):
    """Train one layer with each. Return their changes, and the steps of this peer's micro-batches."""
    torch.manual_seed(0)
    layers = nn.ModuleDict({name: nn.Linear(16, 16, bias=False) for name in OPTIMIZERS})
    layers["sparse"] = nn.Embedding(64, 16, sparse=True)
    layers["bf16"].bfloat16()
    optimizers = {name: make(list(layers[name].parameters())) for name, make in OPTIMIZERS.items()}
    optimizers["Schedule-Free"].train()
    x, before, trained = torch.randn(24, 4, 8, 16), {n: m.weight.detach().clone() for n, m in layers.items()}, []
    with starling.session(layers) as mesh:
        mesh.state.add(**optimizers)
        for step in map(int, starling.steps(len(x), skip=True)):
            for i in starling.accumulate(4):
                pace()
                trained.append(step)
                rows = x[step, order[i]]
                for name, layer in layers.items():
                    if name != "rarely used" or rows[0, 0] > 1:
                        inputs = rows.argmax(1) if name == "sparse" else rows.to(layer.weight.dtype)
                        (layer(inputs) - rows.flip(1)).square().mean().backward()
            for optimizer in optimizers.values():
                optimizer.step()
                optimizer.zero_grad()
            mesh.step()
    return {name: (layer.weight.detach() - before[name]).float() for name, layer in layers.items()}, trained


@pytest.mark.parametrize("recipe", ["auto", "trickle"])
@pytest.mark.long
def test_each_optimizer_also_at_a_joining_peer(tmp_path, recipe):
    (first, _), (second, steps) = joined(tmp_path, with_all_optimizers, recipe)
    lone, reordered = with_all_optimizers()[0], with_all_optimizers(order=(3, 1, 0, 2))[0]
    assert len(steps) > len(set(steps))  # it has had real portions
    for name, change in lone.items():
        rounding = max((reordered[name] - change).norm(), 1e-5 * change.norm())
        assert torch.equal(first[name], second[name])
        assert (first[name] - change).norm() <= 2 * rounding, name


def by_trainer(job):
    class Model(nn.Module):
        def __init__(self):
            super().__init__()
            self.job = job

        def forward(self, rows):
            return {"loss": job(rows)}

    options = {**QUIET, "per_device_train_batch_size": 2, "gradient_accumulation_steps": 4, "save_strategy": "no"}
    arguments = TrainingArguments("out", num_train_epochs=job.epochs, learning_rate=0.01, logging_steps=1, **options)
    rows = [{"rows": row} for row in job.loader.dataset]
    trainer = Trainer(Model(), arguments, train_dataset=rows, callbacks=[MeshCallback()])
    trainer.train()
    job.logged = [entry.get("loss", entry.get("train_loss")) for entry in trainer.state.log_history]


def by_trl(job):
    config = LlamaConfig(vocab_size=8, hidden_size=8, intermediate_size=8, num_hidden_layers=1, num_attention_heads=1)
    model = LlamaForCausalLM(config)
    model.model.embed_tokens.register_forward_hook(lambda _, inputs, output: output + 0 * job(inputs[0][:, 0]).item())
    words = Tokenizer(models.WordLevel({str(i): i for i in range(8)}))
    rows = Dataset.from_dict({"input_ids": [torch.randint(8, (3 + i % 5,)).tolist() for i in range(64)]})
    options = {**QUIET, "per_device_train_batch_size": 2, "gradient_accumulation_steps": 4, "save_strategy": "no"}
    arguments = trl.SFTConfig("out", num_train_epochs=1, logging_steps=2, bf16=False, **options)
    tokenizer = PreTrainedTokenizerFast(tokenizer_object=words, eos_token="0")
    trainer = trl.SFTTrainer(model, arguments, None, rows, processing_class=tokenizer, callbacks=[MeshCallback()])
    trainer.train()
    names = "loss", "grad_norm", "entropy", "mean_token_accuracy", "num_tokens"
    job.logged = [entry[name] for entry in trainer.state.log_history[:-1] for name in names]


def with_logs(job):
    def training_step(_, batch, index):
        loss = job(batch)
        job.log("loss", loss, on_step=True, on_epoch=True, batch_size=2)
        job.log_dict({"row": batch.float().mean(), "index": index}, on_step=True, on_epoch=True, batch_size=2)
        job.log("rows", len(batch), on_step=False, on_epoch=True, reduce_fx="sum")
        if index % 4 == 3:
            job.average.lerp_(job.layer.bias.detach(), 0.1)
        return {"loss": loss, "rows": batch}

    job.register_buffer("average", torch.zeros(2))
    job.training_step = training_step.__get__(job)
    fit(job)
    job.logged = [float(value) for _, value in sorted(job.trainer.callback_metrics.items())] + job.average.tolist()


def with_a_scaler(job):
    starling.wrap(job.optimizer, job)
    scaler = torch.amp.GradScaler("cpu")
    for _ in starling.steps(job.epochs * 4):
        for rows in starling.accumulate(4, job.loader):
            scaler.scale(job(rows) * (1e38 if 7 in rows else 0.25)).backward()
        scaler.step(job.optimizer)
        scaler.update()
        job.optimizer.zero_grad()
    job.logged = [scaler.get_scale()]


def with_epoch_sums(job):
    starling.wrap(job.optimizer, job)
    for _ in starling.epochs(job.epochs, job.loader, accumulation=4):
        total = rows_seen = 0
        for i, rows in starling.enumerate(job.loader, 1):
            loss = job(rows)
            if job.training:
                total += loss.detach()
            (loss / 4).backward()
            rows_seen += rows.isfinite().sum().item()
            if i % 4 == 0:
                job.step()
        job.logged += [total.item() / len(job.loader), rows_seen / len(job.loader)]


def with_sums_that_are_reset(job):
    starling.wrap(job.optimizer, job)
    early = late = 0.0
    for _ in starling.epochs(job.epochs, job.loader, accumulation=2):
        total = 0
        for i, rows in starling.enumerate(job.loader, 1):
            loss = job(rows)
            early += loss.item() / 2
            (loss / 2).backward()
            late += loss.item() / 2
            total = total + loss.item() * len(rows)
            if i % 2 == 0:
                job.optimizer.step()
                job.optimizer.zero_grad()
                job.logged += [early, late]
                early = late = 0.0
        job.logged.append(total / i)


def with_step_sums(job):
    starling.wrap(job.optimizer, job)
    tokens = 0
    for _ in starling.steps(job.epochs * 4):
        total = count = 0
        for rows in starling.accumulate(4, job.loader):
            loss = job(rows) / 4
            loss.backward()
            total += loss.detach()
            tokens += rows.numel()
            count += 1
        job.step()
        job.logged += [total.item(), total.item() / count, tokens]


def run(loop, pace=lambda: None, epochs=3, rows=35):
    job = Job(rows=rows, epochs=epochs, shuffle=True, clip=2)
    job.optimizer.param_groups[0]["momentum"] = 0.5
    job.logged = []

    def pace_call(_, inputs, __):
        for _ in inputs[0] if loop in ROWS else range(1):  # or else dividing its rows would save no time
            pace()

    job.register_forward_hook(pace_call)
    loop(job)
    return parameters_to_vector(job.parameters()).tolist() + job.logged, len(job.seen)


SUMS = [with_epoch_sums, with_sums_that_are_reset, with_step_sums]
ROWS = [partial(loop, count=1, share_rows=True) for loop in (accelerated, fit)]


@pytest.mark.parametrize("loop", [*SUMS, with_logs, with_a_scaler, by_trl, *ROWS])
def test_each_loop(tmp_path, loop):
    peers = together(tmp_path, lambda _: run(loop, partial(time.sleep, 0.01), rows=32), SHARED)
    lone, rows = run(loop, rows=32)
    for result, trained in peers:
        assert result == pytest.approx(lone, abs=1e-5)
        assert trained < rows


@pytest.mark.parametrize(
    "loop", [by_trainer, *(pytest.param(loop, marks=pytest.mark.long) for loop in (nested, accelerated, fit))]
)
def test_each_loop_with_a_joining_peer(tmp_path, loop):
    peers = joined(tmp_path, partial(run, loop, epochs=6))
    lone, rows = run(loop, epochs=6)
    for result, trained in peers:
        assert result == pytest.approx(lone, abs=1e-5)
        assert trained < rows


def test_peers_whose_forward_pass_updates_a_teacher_take_whole_batches(tmp_path):
    def script(_):
        def update(*_):
            job.teacher.data.lerp_(job.layer.bias.data, 0.1)
            time.sleep(0.01)

        job = Job()
        job.teacher = nn.Parameter(torch.zeros(2), requires_grad=False)
        job.register_forward_hook(update)
        nested(job)
        return len(job.seen)

    assert max(together(tmp_path, script, SHARED)) > 72  # of 96


def test_peers_with_other_data_say_so_and_train_all_of_theirs(tmp_path):
    def script(index):
        job = Job()
        job.loader.dataset.add_(index)
        job.register_forward_hook(lambda *_: time.sleep(0.01))
        nested(job)
        return set(job.seen)

    assert together(tmp_path, script, SHARED) == [set(range(32)), set(range(1, 33))]
    assert "the peers' data or their order differ" in (tmp_path / "a/log").read_text()


@pytest.mark.parametrize(
    ("bits", "kind", "method", "bound"),
    [
        (4, partial(torch.optim.Adam, eps=1), "compressed: .* 4 bits", 0.2),
        (4, torch.optim.SGD, "compressed: .* 8 bits", 0.05),
        (32, torch.optim.SGD, "exact", 1e-5),
    ],
)
def test_a_slow_link_gets_fewer_bits_unless_sums_must_be_exact(tmp_path, bits, kind, method, bound):
    def script(_):
        torch.manual_seed(0)
        model, x = nn.Sequential(nn.Linear(600, 600), nn.Tanh(), nn.Linear(600, 300)), torch.randn(3, 2, 8, 600)
        before = parameters_to_vector(model.parameters())
        optimizer = starling.wrap(kind(model.parameters(), 1), model)
        for step in map(int, starling.steps(len(x), skip=True)):
            for i in starling.accumulate(2):
                model(x[step, i]).square().mean().backward()
            optimizer.step()
            optimizer.zero_grad()
        return (parameters_to_vector(model.parameters()) - before).detach()

    a, b = together(tmp_path, script, SHARED, "--set=network.upload_limit=40Mbit", f"--set=train.min_bits={bits}")
    lone, log = script(0), (tmp_path / "a/log").read_text()
    assert torch.equal(a, b)
    assert (a - lone).norm() < bound * lone.norm()
    assert re.search(f"method     {method}", log)
    assert "time       a trained" in log


@pytest.mark.parametrize("failing", [(1,), *(pytest.param(f, marks=pytest.mark.long) for f in ((), (0, 1)))])
def test_no_row_is_lost_wherever_a_trial_fails(tmp_path, failing):
    def script(index):
        def loss(logits, labels, _):
            sizes.append(len(labels))
            time.sleep(0.002 * labels.numel())
            assert index not in failing or len(labels) == 4
            return nn.functional.cross_entropy(logits, labels)

        sizes = []
        options = {"optim": "sgd", "learning_rate": 0.1, "max_steps": 8, "save_strategy": "no"}
        trainer = with_padding(loss)(gradient_accumulation_steps=3, **options)
        trainer.train()
        return parameters_to_vector(trainer.model.parameters()).detach(), min(sizes)

    peers, (lone, _) = together(tmp_path, script, SHARED), script(0)
    for weights, fewest_rows in peers:
        torch.testing.assert_close(weights, lone)
        assert fewest_rows == 1
