"""The Trainer of Hugging Face trains its portion of each batch."""

import time

import datasets
import pytest
import tokenizers
import torch
import transformers
from clocked import clocked
from forked import Host
from starling.huggingface import MeshCallback
from test_huggingface import QUIET, ROWS, stream, trainer_of
from torch.nn.utils import parameters_to_vector
from transformers import GPT2Config, GPT2LMHeadModel, PreTrainedTokenizerFast, Trainer, TrainingArguments
from trl import SFTConfig, SFTTrainer

OPTIONS = {"gradient_accumulation_steps": 4, "save_strategy": "no", "max_steps": 20}  # 8 steps in an epoch


def portion(first, count, noise=1):
    return lambda step: {"first": first, "count": count, "of": 4, "noise": noise}


@pytest.fixture
def train(tmp_path_factory, monkeypatch):
    """Train with an agent that gives a portion for each step or, for None, without Starling."""

    def run(portions, make=trainer_of, start=0, advance=1, resume=None, **options):
        folder = tmp_path_factory.mktemp("peer")
        monkeypatch.chdir(folder)
        trainer = make(**{**OPTIONS, **options})
        if portions is None:
            trainer.remove_callback(MeshCallback)
            trainer.train()
        else:
            with clocked(folder, monkeypatch, advance, start, portions=portions) as agent:
                trainer.train(resume)
            trainer.messages = agent.steps
        trainer.folder = folder
        return trainer

    return run


def weights(trainer):
    return parameters_to_vector(trainer.model.parameters()).detach()


def batches(trainer, rows=16):
    seen = trainer.model.seen
    return [seen[i : i + rows] for i in range(0, len(seen), rows)]


def test_a_lone_peer_has_the_bits_of_the_script(train):
    shared = train(portion(0, 4), data=ROWS[:102])
    assert torch.equal(weights(shared), weights(train(None, data=ROWS[:102])))
    assert {(body["batch"]["rows"], body["batch"]["momentum"]) for body in shared.messages} == {(16, 0.9)}
    assert not {"training_step", "get_batch_samples"} & set(vars(shared))


def test_the_peers_read_each_batch_of_the_script_once(train):
    a, b = batches(train(portion(0, 1)), 4), batches(train(portion(1, 3)), 12)
    assert [sorted(x + y) for x, y in zip(a, b)] == [sorted(batch) for batch in batches(train(None))]


def test_a_short_last_batch_is_covered(train):
    peers = [train(portion(i, 1), data=ROWS[:22], max_steps=2) for i in range(4)]
    assert {row for peer in peers for row in peer.model.seen} == set(range(22))
    assert [peer.state.global_step for peer in peers] == [2] * 4


@pytest.mark.parametrize(("start", "advance"), [(3, 1), (16, 1), (0, 3), (5, 11)])
def test_a_peer_that_skips_steps_reads_the_batch_of_the_run(train, start, advance):
    steps = [start, *range(start + 1, 20, advance)]
    whole = batches(train(None))
    assert batches(train(portion(0, 4), start=start, advance=advance)) == [whole[step] for step in steps]


@pytest.mark.parametrize(("start", "steps"), [(10, range(10, 20)), (13, range(13, 20)), (17, [10, 18, 19])])
def test_a_resumed_trainer_reads_the_batch_of_the_run(train, start, steps):
    alone = train(None, save_strategy="steps", save_steps=10)
    resumed = train(portion(0, 4), start=start, resume=str(alone.folder / "out/checkpoint-10"))
    assert batches(resumed) == [batches(alone)[step] for step in steps]


def test_whole_batches_come_in_an_order_of_the_peer(train):
    own = batches(train(lambda step: portion(0, 4)(step) if step < 3 or step > 5 else None))
    assert [a == b for a, b in zip(own, batches(train(None)))] == [True] * 3 + [False] * 3 + [True] * 14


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


def rows(first, count, of):
    return lambda step: {"first": first, "count": count, "of": of, "noise": 1.3, "rows": True}


SGD = {"optim": "sgd", "learning_rate": 0.5, "weight_decay": 0.1, "max_grad_norm": 0, "max_steps": 1}


@pytest.mark.parametrize("make", [rows_on_request, language_model, by_trl, classifier])
@pytest.mark.parametrize("micro_batches", [1, 4])
def test_the_average_over_rows_is_the_step_of_the_script(train, make, micro_batches):
    size = 4 * micro_batches
    options = {**SGD, "gradient_accumulation_steps": micro_batches}
    a, b, alone = (train(each, make, **options) for each in (rows(0, size - 1, size), rows(size - 1, 1, size), None))
    assert not torch.allclose(weights(b), weights(alone))
    torch.testing.assert_close(((size - 1) * weights(a) + weights(b)) / size, weights(alone))


def with_batch_norm(**options):
    trainer = language_model(**options)
    trainer.model.transformer.ln_f = torch.nn.BatchNorm1d(20)
    return trainer


def with_own_loss(**options):
    trainer = language_model(**options)
    trainer.compute_loss = lambda model, inputs, **_: model(**inputs).logits.var(0).mean()
    return trainer


@pytest.mark.parametrize("make", [trainer_of, packed_by_trl, with_batch_norm, with_own_loss])
def test_rows_that_may_depend_on_each_other_are_not_offered(train, make):
    assert not train(portion(0, 4), make, max_steps=1).messages[0]["batch"]["splits"]


def test_a_peer_with_smaller_micro_batches_trains_the_same_rows(train):
    smaller = train(portion(1, 2), gradient_accumulation_steps=8, per_device_train_batch_size=2)
    assert smaller.model.seen == train(portion(1, 2)).model.seen


def test_the_count_of_operations_is_that_of_the_script(train):
    shared, alone = (train(each, language_model, max_steps=2) for each in (portion(1, 1), None))
    assert shared.state.total_flos == alone.state.total_flos > 0


def test_a_joining_peer_passes_a_short_last_batch(train):
    assert len(train(portion(0, 1), start=3, data=ROWS[:102]).messages) == 17


@pytest.mark.parametrize("make", [trainer_of, language_model, packed_by_trl])
def test_the_average_of_sgd_is_the_step_of_the_script(train, make):
    a, b, alone = (train(each, make, **SGD) for each in (portion(0, 1, 1.9), portion(1, 3, 1.1), None))
    torch.testing.assert_close((weights(a) + 3 * weights(b)) / 4, weights(alone))
    losses = [each.state.log_history[-1]["train_loss"] for each in (a, b, alone)]
    assert (losses[0] + 3 * losses[1]) / 4 == pytest.approx(losses[2], rel=1e-5)


@pytest.mark.parametrize("optim", ["adamw_torch", "adamw_torch_fused", "adamw_8bit", "rmsprop", "sgd"])
def test_the_noise_lengthens_a_normalised_or_clipped_step(train, optim):
    start = weights(trainer_of())
    plain, noisy = (weights(train(portion(0, 1, noise), optim=optim, max_steps=1)) - start for noise in (1, 2))
    torch.testing.assert_close(noisy, 2 * plain)


def test_the_second_moments_of_adam_do_not_depend_on_the_noise(train):
    peers = [train(portion(0, 1, noise), adam_beta2=0.5, max_grad_norm=0, learning_rate=1e-3) for noise in (1, 2)]
    plain, noisy = (peer.optimizer.state[peer.model.layer.bias]["exp_avg_sq"].item() for peer in peers)
    assert noisy == pytest.approx(plain, rel=0.1)


def test_an_inexact_average_does_not_change_them(train):
    def second_moment(noise):
        peer = train(lambda step: {**portion(0, 1, noise)(step), "inexact": True}, max_grad_norm=0, learning_rate=1e-4)
        return peer.optimizer.state[peer.model.layer.bias]["exp_avg_sq"].item()

    assert second_moment(2) == pytest.approx(second_moment(1) / 4, rel=0.02)


def test_a_stream_is_trained_whole(train, caplog):
    assert len(train(portion(0, 1), data=stream(), max_steps=3).model.seen) == 48
    assert "does not share its batches: its data set has no length" in caplog.text


@pytest.mark.parametrize("recipe", ["auto", "trickle"])
def test_real_peers_divide_the_batches(tmp_path, recipe):
    def script():
        trainer = trainer_of(**OPTIONS)
        trainer.model.register_forward_hook(lambda *_: time.sleep(0.05))  # the time of a micro-batch
        trainer.train()
        return len(trainer.model.seen), weights(trainer)

    a, b = (Host(tmp_path / name, "sooner", min_peers=2, recipe=recipe) for name in "ab")
    a.start(script)
    b.start(script, beside=a)
    try:
        (rows_a, model_a), (rows_b, model_b) = a.result(), b.result()
    finally:
        b.kill()
    assert torch.equal(model_a, model_b)
    assert rows_a + rows_b < 2 * 20 * 16
    assert "batches    each of 2 peers takes" in a.peer.log.read_text()
