"""The Trainer of Hugging Face trains its portion of each batch."""

from functools import partial

import datasets
import pytest
import tokenizers
import torch
import transformers
from clocked import always, clocked
from starling.huggingface import MeshCallback
from test_huggingface import QUIET, ROWS, stream, trainer_of
from torch.nn.utils import parameters_to_vector
from transformers import GPT2Config, GPT2LMHeadModel, PreTrainedTokenizerFast, Trainer, TrainingArguments
from trl import SFTConfig, SFTTrainer

OPTIONS = {"gradient_accumulation_steps": 4, "save_strategy": "no", "max_steps": 20}  # 8 steps in an epoch


@pytest.fixture
def train(tmp_path_factory, monkeypatch):
    """Train with an agent that gives the tasks of each step or, for None, without Starling."""

    def run(tasks, make=trainer_of, start=0, advance=1, resume=None, gives=False, audits=None, **options):
        folder = tmp_path_factory.mktemp("peer")
        monkeypatch.chdir(folder)
        trainer = make(**{**OPTIONS, **options})
        if tasks is None:
            trainer.remove_callback(MeshCallback)
            trainer.train()
        else:
            with clocked(folder, monkeypatch, advance, start, tasks=tasks, audits=audits) as agent:
                agent.gives = gives
                trainer.train(resume)
            trainer.messages, trainer.states = agent.steps, agent.states
            trainer.samples, trainer.submits = agent.samples, agent.submits
        trainer.folder = folder
        return trainer

    return run


def weights(trainer):
    return parameters_to_vector(trainer.model.parameters()).detach()


def batches(trainer, rows=16):
    seen = trainer.model.seen
    return [seen[i : i + rows] for i in range(0, len(seen), rows)]


def test_a_lone_peer_has_the_bits_of_the_script(train):
    shared = train(always("alone"), data=ROWS[:102])
    assert torch.equal(weights(shared), weights(train(None, data=ROWS[:102])))
    assert [body["batch"]["position"] for body in shared.messages] == list(range(1, 21))
    assert not {"training_step", "get_batch_samples"} & set(vars(shared))


def test_the_peers_read_each_batch_of_the_script_once(train):
    a, b = batches(train(always((0, 4))), 4), batches(train(always((4, 12))), 12)
    assert [sorted(x + y) for x, y in zip(a, b)] == [sorted(batch) for batch in batches(train(None))]


@pytest.mark.parametrize(("start", "steps"), [(10, range(10, 20)), (13, range(13, 20)), (17, range(17, 20))])
def test_a_resumed_trainer_reads_the_batch_of_the_run(train, start, steps):
    alone = train(None, save_strategy="steps", save_steps=10)
    resumed = train(always((0, 16)), start=start, resume=str(alone.folder / "out/checkpoint-10"))
    assert batches(resumed) == [batches(alone)[step] for step in steps]


def test_whole_batches_come_in_an_order_of_the_peer(train):
    own = batches(train(lambda step: [(0, 16)] if step < 3 or step > 5 else "whole"))
    assert [a == b for a, b in zip(own, batches(train(None)))] == [True] * 3 + [False] * 3 + [True] * 14


@pytest.mark.parametrize("switch", [3, 7])
def test_a_batch_that_was_only_measured_does_not_count_as_trained(train, switch):
    trainer = train(lambda step: [(0, 16)] if step < switch else "whole", max_steps=switch + 2)
    trained = [len(set(trainer.model.seen[: 16 * (step + 1)])) for step in range(switch + 2)]
    counted = [body["epoch"]["seen"] for body in trainer.messages if "epoch" in body]
    assert all(count <= rows for count, rows in zip(reversed(counted), reversed(trained)))
    assert counted[-1] == trained[-1]


def language_model(**options):
    torch.manual_seed(0)
    sizes = {"vocab_size": 16, "n_embd": 8, "n_layer": 1, "n_head": 1, "bos_token_id": 0, "eos_token_id": 0}
    model = GPT2LMHeadModel(GPT2Config(**sizes, resid_pdrop=0, embd_pdrop=0, attn_pdrop=0))
    tokens = torch.randint(16, (16, 20))
    rows = [{"input_ids": x, "labels": x.where(torch.arange(20) > i, -100)} for i, x in enumerate(tokens)]
    return Trainer(model, TrainingArguments("out", **QUIET, **options), train_dataset=rows, callbacks=[MeshCallback()])


def by_trl(**options):
    model = language_model().model
    words = tokenizers.Tokenizer(tokenizers.models.WordLevel({str(i): i for i in range(16)}, "0"))
    tokenizer = PreTrainedTokenizerFast(tokenizer_object=words, eos_token="0")
    rows = datasets.Dataset.from_dict({"input_ids": [torch.randint(16, (3 + i % 9,)).tolist() for i in range(64)]})
    arguments = SFTConfig("out", bf16=False, max_length=16, **QUIET, **options)
    return SFTTrainer(model, arguments, train_dataset=rows, processing_class=tokenizer, callbacks=[MeshCallback()])


def packed_by_trl(**options):
    return by_trl(packing=True, **options)


def classifier(**options):
    torch.manual_seed(0)
    config = transformers.DistilBertConfig(
        vocab_size=16, dim=8, hidden_dim=8, n_layers=1, n_heads=1, dropout=0, attention_dropout=0, seq_classif_dropout=0
    )
    model = transformers.DistilBertForSequenceClassification(config)
    rows = [{"input_ids": x, "labels": int(x[0] > 5)} for x in torch.randint(16, (14, 6))]
    return Trainer(model, TrainingArguments("out", **QUIET, **options), train_dataset=rows, callbacks=[MeshCallback()])


def rows_on_request(**options):
    trainer = language_model(**options)
    trainer.compute_loss = lambda model, inputs, **_: model(**inputs).logits.square().mean()
    trainer.remove_callback(MeshCallback)
    trainer.add_callback(MeshCallback(share_rows=True))
    return trainer


SGD = {"optim": "sgd", "learning_rate": 0.5, "weight_decay": 0.1, "max_steps": 3, "logging_steps": 1}


@pytest.mark.parametrize("make", [rows_on_request, language_model, by_trl, classifier])
@pytest.mark.parametrize("micro_batches", [1, 4])
def test_the_sum_over_rows_has_the_weights_and_logs_of_the_script(train, make, micro_batches):
    last = 4 * micro_batches - 1
    options = {**SGD, "gradient_accumulation_steps": micro_batches}
    assert_same(train(always((last, 1), (0, last)), make, **options), train(None, make, **options))


@pytest.mark.parametrize("make", [trainer_of, language_model, packed_by_trl])
def test_a_backup_completes_the_batch(train, make):
    assert_same(train(always((12, 4), (0, 4), (4, 8)), make, **SGD), train(None, make, **SGD))


def assert_same(shared, alone):
    torch.testing.assert_close(weights(shared), weights(alone))
    for key in "loss", "grad_norm", "num_tokens", "train_loss", "entropy", "mean_token_accuracy":
        got, want = ([entry.get(key, 0) for entry in each.state.log_history] for each in (shared, alone))
        assert got == pytest.approx(want, rel=1e-4)


@pytest.mark.parametrize("start", [3, 16])
def test_a_joining_peer_reads_the_batch_of_the_run(train, start):
    assert batches(train(always((0, 16)), start=start)) == batches(train(None))[start:]


BY_STEPS = {"logging_steps": 5, "eval_strategy": "steps", "eval_steps": 4}
BY_EPOCHS = {"logging_strategy": "epoch", "eval_strategy": "epoch"}


@pytest.mark.parametrize("periods", [BY_STEPS, BY_EPOCHS])
@pytest.mark.parametrize("head", [10, 13, 14])
def test_a_peer_that_takes_the_state_of_another_has_the_log_of_the_script(train, periods, head):
    run = partial(train, data=ROWS[:102], max_steps=18, **periods)  # an epoch has 7 steps, of which the last is short
    state = run(always((0, 16)), gives=True).states[head - 1]
    load = {"action": "load", "state": state, "head": {"step": head, "depth": head}}
    late, alone = run(lambda step: load if step == 2 else [(0, 16)]), run(None)
    for key in "step", "epoch", "loss", "eval_loss":
        got, want = ([entry.get(key, 0) for entry in each.state.log_history] for each in (late, alone))
        assert got == pytest.approx(want, rel=1e-4), key
    assert ["loss" in body for body in late.messages[:4]] == [True, True, False, True]


def test_a_peer_with_smaller_micro_batches_trains_the_same_rows(train):
    smaller = train(always((4, 8)), gradient_accumulation_steps=8, per_device_train_batch_size=2)
    assert smaller.model.seen == train(always((4, 8))).model.seen


def test_the_count_of_operations_is_that_of_the_script(train):
    shared, alone = (train(each, language_model, max_steps=2) for each in (always((4, 4)), None))
    assert shared.state.total_flos == alone.state.total_flos > 0


def test_a_joining_peer_passes_a_short_last_batch(train):
    assert len(train(always((0, 16)), start=3, data=ROWS[:102]).model.seen) == 3 * 102 - 6 - 3 * 16


@pytest.mark.parametrize(("tasks", "steps"), [([(4, 4)], (4, 20, 36)), ("whole", range(0, 48, 4))])
def test_a_stream_is_shared_or_read_whole(train, caplog, tasks, steps):
    seen = train(lambda _: tasks, data=stream(), max_steps=3).model.seen
    assert seen == [first + row for first in steps for row in range(4)]
    assert "does not share" not in caplog.text
