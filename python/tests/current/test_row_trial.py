"""A trial decides whether the rows of a Trainer's micro-batches may be divided."""

from types import SimpleNamespace

import pytest
import torch
import transformers
from clocked import always
from starling._frameworks.huggingface.micro_batch import MicroBatch, trimmed_width
from starling._frameworks.huggingface.rows import Rows
from starling._summing.batch import Layout
from starling.huggingface import MeshCallback
from test_huggingface import QUIET
from test_shared_batches import SGD, assert_same, by_trl, language_model, packed_by_trl, train  # noqa: F401
from torch.nn.functional import cross_entropy
from torch.nn.utils.rnn import pad_sequence

OPTIONS = {**SGD, "gradient_accumulation_steps": 2}
SCATTERED = always([[3, 0], [5]], [[1], [2], [4, 6, 7]])


@pytest.fixture
def run(request):
    return request.getfixturevalue("train")


def collate(rows):
    labels = pad_sequence(rows, True, -100)
    return {"input_ids": labels.clamp(min=0), "attention_mask": (labels >= 0).long(), "labels": labels}


def job(loss=None, change=lambda model: model, collator=collate):
    """Return a maker of a Trainer with padded rows. loss gets the logits, their labels and the step's tokens."""

    class Own(transformers.Trainer):
        def compute_loss(self, model, inputs, num_items_in_batch=None):
            self.shapes.append(tuple(inputs["labels"].shape))
            if loss is None:
                return super().compute_loss(model, inputs, num_items_in_batch=num_items_in_batch)
            labels = inputs.pop("labels")[:, 1:]
            return loss(model(**inputs).logits[:, :-1].mT, labels, num_items_in_batch)

    def make(**options):
        model = change(language_model().model)
        rows = [torch.randint(16, (3 + i % 9,)) for i in range(64)]
        arguments = transformers.TrainingArguments("out", **{**QUIET, **options, "remove_unused_columns": False})
        trainer = Own(model, arguments, collator, rows, callbacks=[MeshCallback()])
        trainer.shapes = []
        return trainer

    return make


def splits(trainer):
    return trainer.messages[-1]["batch"]["splits"]


def without_a_target(rows):
    batch = collate(rows)
    batch["labels"][1] = -100
    return batch


def mean(logits, labels, _):
    return cross_entropy(logits, labels)


ADDITIVE = {
    "the model's": job(),
    "over the step's tokens": job(lambda x, y, tokens: cross_entropy(x, y, reduction="sum") / tokens),
    "over its own tokens": job(mean),
    "with an empty row": job(mean, collator=without_a_target),
    "a sum": job(lambda x, y, _: cross_entropy(x, y, reduction="sum") / 50),
    "over rows": job(lambda x, y, _: (cross_entropy(x, y, reduction="none").sum(1) / (y >= 0).sum(1)).mean()),
    "over the padding too": job(lambda x, *_: x.square().mean()),
}


@pytest.mark.parametrize("name", ADDITIVE)
def test_rows_whose_gradients_add_up_are_divided(run, name):
    shared, alone = (run(tasks, ADDITIVE[name], **OPTIONS) for tasks in (SCATTERED, None))
    assert_same(shared, alone)
    assert splits(shared)
    tokens = [sum(rows * width for rows, width in each.shapes) for each in (shared, alone)]
    assert tokens[0] == tokens[1] if "padding" in name else tokens[0] < tokens[1]


@pytest.mark.parametrize(
    ("rows", "width", "sizes"),
    [
        (2, 100, [*range(2, 9), 10, 12, 14, 16, 24, 32, 40, 48, 56, 64, 80, 96, 100]),
        (4, 256, [8, 16, 24, 32, 48, 64, 96, 128, 192, 256]),
        (16, 128, [32, 64, 96, 128]),
        (16, 1000, [64, 128, 192, 256, 384, 512, 768, 1000]),
    ],
)
def test_a_row_gets_the_next_of_a_few_widths(rows, width, sizes):
    for length in range(2, width + 1):
        assert trimmed_width(length, width, rows) == min(size for size in sizes if size >= length)


def test_rows_are_trained_at_the_widths_that_the_agent_is_told():
    inputs = collate([torch.ones(length) for length in (3, 64, 65, 130, 200, 256)])
    trainer = SimpleNamespace(args=SimpleNamespace(torch_compile=False))
    rows = Rows(trainer, SimpleNamespace(wrap=lambda *_: None), None, [])
    told = rows.sizes(Layout(1, 6, splits=True, repeats=True), [inputs])["trimmed"]
    trained = [MicroBatch(inputs, 6).select([row], True)["input_ids"].shape[1] for row in range(6)]
    assert told == trained == [64, 64, 128, 192, 256, 256]


def test_a_trial_counts_as_one_of_padding_only_if_it_drops_some():
    kept, dropped = (MicroBatch(collate([torch.ones(n) for n in (first, 11, 11, 11)]), 4) for first in (9, 8))
    assert "unequal lengths" in kept.traits and dropped.traits - kept.traits == {"padding"}


def test_trl_logs_the_metrics_of_one_machine(run):
    shared = run(SCATTERED, by_trl, **OPTIONS)
    assert_same(shared, run(None, by_trl, **OPTIONS))
    assert splits(shared)


class OverTokens(torch.nn.BatchNorm1d):
    def forward(self, x):
        return super().forward(x.mT).mT


def with_batch_norm(model):
    model.transformer.ln_f = OverTokens(8)
    return model


def experts(_):
    sizes = {"hidden_size": 8, "intermediate_size": 8, "num_attention_heads": 1, "num_key_value_heads": 1}
    config = transformers.MixtralConfig(vocab_size=16, num_hidden_layers=1, output_router_logits=True, **sizes)
    return transformers.MixtralForCausalLM(config)


COUPLED = {
    "in-batch negatives": job(lambda x, *_: cross_entropy(x[..., 0] @ x[..., 1].T, torch.arange(len(x)))),
    "weights of classes": job(lambda x, y, _: cross_entropy(x, y, torch.arange(1.0, 17))),
    "no single row": job(lambda x, y, _: cross_entropy(x.squeeze(), y)),
    "BatchNorm": job(change=with_batch_norm),
    "balanced experts": job(change=experts),
    "packed": packed_by_trl,
}


@pytest.mark.parametrize("name", COUPLED)
def test_other_rows_stay_together_from_the_first_step(run, name):
    shared = run(SCATTERED, COUPLED[name], **OPTIONS)
    assert_same(shared, run(None, COUPLED[name], **OPTIONS))
    assert not splits(shared)


def test_a_batch_of_a_new_kind_gets_another_trial(run):
    def equal_at_first(**options):
        trainer = job(mean)(**options)
        trainer.data_collator = lambda rows: collate(rows if trainer.state.global_step else [x[:3] for x in rows])
        return trainer

    assert_same(run(SCATTERED, equal_at_first, **OPTIONS), run(None, equal_at_first, **OPTIONS))


def test_a_second_loss_gets_its_own_trial_and_the_first_stays_divided(run):
    def two_losses(**options):
        def loss(x, y, _):
            if trainer.state.global_step != 1:
                return cross_entropy(x, y)
            return cross_entropy(x[..., 0] @ x[..., 1].T, torch.arange(len(x)))

        trainer = job(loss)(**options)
        return trainer

    shared = run(SCATTERED, two_losses, **OPTIONS)
    assert_same(shared, run(None, two_losses, **OPTIONS))
    assert splits(shared) and shared.shapes[-1][0] < 4


def test_a_single_micro_batch_that_fails_has_its_calls_divided(run, caplog):
    options = {"gradient_accumulation_steps": 1, "max_steps": 9}
    shared = run(always((0, 1), (1, 3)), COUPLED["in-batch negatives"], **options)
    assert_same(shared, run(None, COUPLED["in-batch negatives"], **options))
    assert shared.messages[-1]["batch"]["calls"] and "does not share" not in caplog.text


class Meter:
    calls = 0


def counting(model):
    def count(*_):
        model.calls += 1
        model.ticks += 1
        model.meters["train"].calls += 1

    model.calls, model.meters = 0, {"train": Meter()}
    model.register_buffer("ticks", torch.zeros(()), persistent=False)
    model.register_forward_hook(count)
    model.transformer.drop.p = model.transformer.h[0].attn.attn_dropout.p = 0.5
    return model


@pytest.mark.parametrize("bf16", [False, True])
def test_a_trial_ignores_noise_and_leaves_no_trace(run, bf16):
    options = {"neftune_noise_alpha": 5, "gradient_checkpointing": True, "bf16": bf16}
    shared = run(SCATTERED, job(change=counting), **options, **OPTIONS)
    model = shared.model
    assert splits(shared)
    assert model.calls == model.ticks == model.meters["train"].calls == len(shared.shapes) == 3 * 5
    assert model.transformer.drop.p == 0.5
