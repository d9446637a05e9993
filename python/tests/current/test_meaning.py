"""The labels and the vocabulary of Hugging Face and Lightning models are compared."""

import gc

import lightning
import pytest
import tokenizers
import torch
import transformers
from attached import running
from mesh import Peer
from starling import Refused
from starling.huggingface import MeshCallback
from starling.pytorch import Module


def bert(**labels):
    sizes = {"hidden_size": 4, "num_hidden_layers": 1, "num_attention_heads": 1, "intermediate_size": 4}
    return transformers.BertForSequenceClassification(transformers.BertConfig(vocab_size=3, **sizes, **labels))


def tokenizer_of(words):
    model = tokenizers.models.WordLevel({word: i for i, word in enumerate(words)}, words[0])
    return transformers.PreTrainedTokenizerFast(tokenizer_object=tokenizers.Tokenizer(model), name_or_path="tiny")


def facts_of(model):
    gc.collect()
    return Module(model).describe().get("settings", {})


def test_a_plain_loop_finds_labels_and_the_tokenizer():
    model, tokenizer = bert(id2label={0: "ham", 1: "spam"}), tokenizer_of("cab")
    model.config.name_or_path = tokenizer.name_or_path
    assert facts_of(model) == {"labels": "ham,spam", "vocabulary": "c,a,b"}
    assert "labels" not in facts_of(bert(num_labels=13))
    assert "buffers" not in Module(model).describe()


def test_the_added_tokens_of_a_bare_tokenizer_count():
    tokenizer = tokenizers.Tokenizer(tokenizers.models.WordLevel({"a": 0, "b": 1}, "a"))
    tokenizer.add_tokens(["y", "x"])
    assert facts_of(torch.nn.Embedding(4, 2)) == {"vocabulary": "a,b,y,x"}


def test_lightning_hyperparameters_name_the_labels():
    class Classifier(lightning.LightningModule):
        def __init__(self, class_names):
            super().__init__()
            self.save_hyperparameters()
            self.layer = torch.nn.Linear(2, 3)

    assert facts_of(Classifier(["c", "a", "b"])) == {"labels": "c,a,b"}


def test_the_trainer_is_refused_with_another_vocabulary(tmp_path):
    def train(tokenizer, socket):
        options = transformers.TrainingArguments(tmp_path, max_steps=1, report_to=[], use_cpu=True, save_strategy="no")
        rows, collate = [{"input_ids": [0, 1], "labels": 0}], transformers.default_data_collator
        callbacks = [MeshCallback(socket=socket)]
        transformers.Trainer(bert(), options, collate, rows, processing_class=tokenizer, callbacks=callbacks).train()

    peer, first, second = Peer(tmp_path / "a"), tokenizer_of("abc"), tokenizer_of("abd")
    with running(peer) as socket:
        train(first, socket)
    with running(peer) as socket, pytest.raises(Refused, match="vocabulary is a,b,c in the run and a,b,d in the"):
        train(second, socket)
