"""Peers compare what their parameters mean."""

import gc
import re
import shutil
from collections import Counter
from types import SimpleNamespace

import numpy as np
import pytest
import starling
import torch
from attached import running
from mesh import Peer
from starling._agent.facts import encode, word
from starling._hooks import heap
from starling.pytorch import Module
from torch import nn


def test_a_numbering_equals_the_list_of_its_names():
    forms = ["cat", "a dog"], {1: "a dog", 0: "cat"}, {"a dog": 1, "cat": 0}, np.array(["cat", "a dog"])
    assert set(map(word, forms)) == {"cat,a%20dog"}


def test_different_facts_have_different_words():
    many = [f"class {i}" for i in range(1000)]
    facts = [many, many[:-2] + many[:-3:-1], ["a,b"], ["a", "b"], ["b", "a"], [["a"], ["b", "c"]], ["گربه"], [], 0.5]
    words = [word(fact) for fact in [*facts, {"a": 0, "b": 2}, torch.arange(3), b"\xff"]]
    assert len(set(words)) == len(words)
    assert all(re.fullmatch(r"[!-~]{1,80}", each) for each in words)


@pytest.mark.parametrize(
    ("facts", "error"),
    [
        ({"my labels": 1}, "not a valid name"),
        ({"a": object()}, "cannot compare"),
        (dict.fromkeys("abcdefghi", 1), "fit"),
    ],
)
def test_bad_facts_are_explained(facts, error):
    with pytest.raises((ValueError, TypeError), match=error):
        encode(facts)


class Folder(torch.utils.data.Dataset):
    def __init__(self, *names):
        self.class_to_idx = {name: i for i, name in enumerate(names)}


def facts_of(model, given=None):
    gc.collect()
    return Module(model, facts=given).describe().get("settings", {})


def test_labels_are_found_where_they_fit_the_model():
    datasets = [Folder("a", "b", "c", "d", "e", "f", "g")]
    assert facts_of(nn.Linear(2, 7)) == {"labels": "a,b,c,d,e,f,g"}
    assert facts_of(nn.Linear(2, 11)) == facts_of(nn.Linear(2, 7), {"labels": None}) == {}
    personal = nn.Sequential(nn.Linear(2, 7), nn.Linear(7, 7))
    assert "settings" not in Module(personal, {"1.*": "keep"}).describe()
    datasets.append(Folder(*"gfedcba"))
    assert facts_of(nn.Linear(2, 7)) == {}


def test_attributes_of_a_module_are_found():
    model = nn.Sequential(nn.Embedding(3, 4), nn.Linear(4, 2))
    model.classes, model.stoi = ["ham", "spam"], {"b": 0, "a": 1, "c": 2}
    assert facts_of(model, {"rate": 16000}) == {"labels": "ham,spam", "vocabulary": "b,a,c", "rate": "16000"}


@pytest.fixture
def only_variables(monkeypatch):
    """Hide the tokenizers and datasets that other tests have left alive."""
    monkeypatch.setattr(heap, "preprocessors", lambda wanted: [])


@pytest.mark.parametrize("name", ["stoi", "word2idx", "char_to_ix", "SRC_VOCAB", "item2id"])
def test_a_vocabulary_in_a_variable_is_found(only_variables, name):
    script = SimpleNamespace(**{name: {"b": 2, "c": 1, "a": 3}}, vocab=Counter("aabbcccd"), doc2id={"x": 0})
    assert facts_of(nn.Embedding(4, 2)) == {"vocabulary": "c,b,a"}
    assert facts_of(nn.Embedding(2 + 100 * len(vars(script)), 2)) == {}


def test_both_vocabularies_of_a_translation_model_count(only_variables):
    model = nn.ModuleList([nn.Embedding(3, 2), nn.Embedding(3, 2)])
    source_vocab, target_vocab = list("abc"), list("xyz")
    words = {facts_of(model)["vocabulary"]}
    for vocab in source_vocab, target_vocab:
        vocab.reverse()
        words.add(facts_of(model)["vocabulary"])
    assert len(words) == 3


def test_labels_in_a_variable_are_found(only_variables):
    label2id, labels, classes = {"spam": 1, "ham": 0, "eggs": 2}, ["ham", "ham", "spam"], [4, 5, 6]
    assert facts_of(nn.Linear(len(labels + classes), len(label2id))) == {"labels": "ham,spam,eggs"}
    id2label = {1: "a", 0: "b"}
    assert facts_of(nn.Linear(1, len(id2label))) == {"labels": "b,a"}


@pytest.mark.parametrize(
    ("outputs", "given", "warns"),
    [(13, None, True), (12, None, False), (16, None, False), (1000, None, False), (13, {"labels": None}, False)],
)
def test_data_that_lack_a_class_are_reported(caplog, outputs, given, warns):
    data = Folder(*"abcdefghijkl")
    facts_of(nn.Linear(2, outputs), given)
    assert (f"the data have {len(data.class_to_idx)} classes and the model has" in caplog.text) == warns


@pytest.mark.skipif(not shutil.which("starling"), reason="the program starling is not on the PATH")
def test_a_run_refuses_other_facts_after_a_restart(tmp_path):
    peer = Peer(tmp_path / "a")
    with running(peer) as socket, starling.session({"w": np.ones(2)}, facts={"labels": "ab"}, socket=socket) as mesh:
        mesh.step()
    with (
        running(peer) as socket,
        pytest.raises(starling.Refused, match="labels is ab in the run and ba in the trainer"),
    ):
        starling.session({"w": np.ones(2)}, facts={"labels": "ba"}, socket=socket)
