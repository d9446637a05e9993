"""Details of trl, bitsandbytes and the Trainer's loggers on which several peers depend."""

import types

import bitsandbytes
import pytest
import starling
import torch
import transformers
from clocked import clocked
from starling._agent import board
from starling._frameworks.huggingface import loggers
from starling._torch import base
from starling.huggingface import MeshCallback
from test_huggingface import QUIET, ROWS, Model
from torch.utils.data import DataLoader
from transformers.trainer_callback import CallbackHandler
from trl.trainer.utils import RepeatSampler


def identity(weight, shift=0.0):
    packed = bitsandbytes.nn.Params4bit(weight.clone(), False, quant_type="nf4", compress_statistics=True).to("cpu")
    if shift:  # as another order of a sum would
        packed.quant_state.offset *= 1 + shift
        packed.quant_state.absmax[0] ^= 1
    return base.identify({"weight": packed}, base.chunks, 0)


def test_the_packed_hash_ignores_only_the_rounding_of_the_scales():
    weight = torch.randn(64, 256, generator=torch.Generator().manual_seed(0))
    own, rounded = identity(weight), identity(weight, shift=1e-6)
    assert own["base"] != rounded["base"] and own["packed_hash"] == rounded["packed_hash"]
    assert len({identity(each)["packed_hash"] for each in (weight, 2 * weight, weight.flip(0))}) == 3
    assert not base.identify({"weight": weight}, base.chunks, 0)["packed_hash"]


@pytest.mark.parametrize("speaks", [False, True])
def test_only_the_speaker_calls_the_callback_of_a_service(monkeypatch, speaks):
    calls = []

    def callback(module):
        members = {"on_log": lambda *_, **__: calls.append(module), "__module__": module}
        return type("Callback", (transformers.TrainerCallback,), members)()

    monkeypatch.setattr(CallbackHandler, "call_event", CallbackHandler.call_event)
    monkeypatch.setattr(board, "ask", lambda: board.Reply(speaks))
    loggers.restrict(types.SimpleNamespace(CallbackHandler=CallbackHandler))
    modules = ["transformers.integrations.integration_utils", "__main__"]
    handler = CallbackHandler(map(callback, modules), None, None, None, None)
    handler.on_log(None, None, transformers.TrainerControl(), {})
    assert calls == modules[not speaks :] and len(handler.callbacks) == 2


def test_a_trainer_that_generates_gets_no_gain(tmp_path, monkeypatch):
    arguments = transformers.TrainingArguments(tmp_path, max_steps=2, **QUIET)
    arguments.num_generations = 4
    with clocked(tmp_path, monkeypatch) as run:
        transformers.Trainer(Model(), arguments, train_dataset=ROWS, callbacks=[MeshCallback()]).train()
    assert [step["limit"]["gain"] for step in run.steps] == [1, 1]


def test_a_peer_trains_its_own_prompts_first_in_whole_groups(tmp_path, monkeypatch):
    loader = DataLoader(range(40), 6, sampler=RepeatSampler(range(40), 3, batch_size=2, repeat_count=2, seed=0))
    with clocked(tmp_path, monkeypatch) as run:
        run.peers = 2
        model = torch.nn.Linear(1, 1)
        optimizer = starling.wrap(torch.optim.SGD(model.parameters(), 0.1), model)
        batches = []
        for _ in starling.epochs(1, loader):
            for batch in loader:
                batches.append(batch.tolist())
                model.bias.backward()
                optimizer.step()
    assert batches[::2] == batches[1::2] and all(each == [each[0]] * 3 + [each[3]] * 3 for each in batches)
    assert sorted({prompt for each in batches for prompt in each}) == list(range(40))
    assert run.steps[-1]["epoch"]["samples"] == 40 and run.steps[-1]["epoch"]["seen"] >= 38
