"""What the Trainers of two real peers learn of each other's evaluation data."""

import json

import pytest
import torch
from forked import together, wait_for
from starling._agent import board
from starling._evaluation import sealing
from starling.huggingface import MeshCallback
from test_huggingface import QUIET, ROWS, Model
from transformers import Trainer, TrainingArguments


class Predicting(Model):
    def forward(self, x, labels):
        return {**super().forward(x, labels), "logits": self.layer(x)}


def labels_from(first):
    return [first + i + 0.25 for i in range(128)]


def train(labels, after_evaluation):
    """Call a function after the evaluation half-way, and return its result."""
    results = []

    def compute_metrics(evaluated):
        assert evaluated.label_ids.ravel().tolist() == labels
        if not results:
            results.append(after_evaluation())
        return {}

    torch.manual_seed(0)
    held_out = [{**row, "labels": [label]} for row, label in zip(ROWS, labels)]
    options = TrainingArguments("out", max_steps=40, eval_strategy="steps", eval_steps=20, save_strategy="no", **QUIET)
    Trainer(
        Predicting(), options, None, ROWS, held_out, compute_metrics=compute_metrics, callbacks=[MeshCallback()]
    ).train()
    return results[0]


def readable(notes, secrets):
    for note in notes:
        for secret in secrets:
            try:
                yield sealing.unseal(secret, note)
            except ValueError:
                continue


@pytest.mark.parametrize("same", [False, True])
def test_only_a_peer_with_the_same_labels_can_read_them(tmp_path, monkeypatch, same):
    labels = labels_from(70_000), labels_from(70_000 if same else 90_000)  # the inputs are always equal
    post, name_of, posted, secrets = board.post, sealing.name_of, [], set()  # each peer is a fork
    monkeypatch.setattr(board, "post", lambda key, *args, **more: posted.append(key) or post(key, *args, **more))
    monkeypatch.setattr(sealing, "name_of", lambda secret: secrets.add(secret) or name_of(secret))

    def receive(peer):
        (tmp_path / f"keys-{peer}").write_text(json.dumps([key for key in posted if key.startswith("evaluation/")]))
        (tmp_path / f"evaluated-{peer}").touch()
        wait_for((tmp_path / f"evaluated-{1 - peer}").exists)
        keys = json.loads((tmp_path / f"keys-{1 - peer}").read_text())
        wait_for(lambda: all(map(board.read, keys)))
        (tmp_path / f"received-{peer}").touch()
        wait_for((tmp_path / f"received-{1 - peer}").exists)
        notes = list(map(board.read, keys))
        return notes, list(readable(notes, secrets))

    def script(peer):
        return train(labels[peer], lambda: receive(peer))

    (at_a, read_by_a), (at_b, read_by_b) = together(tmp_path, script, "--set=worker.speakers=[a,b]")
    assert not any(str(label) in str(at_a + at_b) for own in labels for label in own)
    if same:
        assert all(str(label) in str(read_by_a + read_by_b) for label in labels[0])
    else:
        assert len(at_a) == len(at_b) == 16
        assert read_by_a == read_by_b == []
