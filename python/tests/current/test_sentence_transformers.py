"""SentenceTransformer reads an exported model, and computes the embeddings of the trained one."""

import datasets
import numpy as np
import peft
import pytest
import sentence_transformers as st
import starling
import torch
import transformers
from attached import export, manifest, running
from mesh import Peer
from sentence_transformers.sentence_transformer import losses, modules
from starling.huggingface import MeshCallback

WORDS = ["[PAD]", "[UNK]", "[CLS]", "[SEP]", "[MASK]", "red", "green", "blue", "query"]
TEXTS = ["red green blue red green blue", "blue", "green green"]


def encoder(folder):
    torch.manual_seed(0)
    sizes = {"hidden_size": 16, "num_hidden_layers": 1, "num_attention_heads": 2, "intermediate_size": 16}
    transformers.BertModel(transformers.BertConfig(vocab_size=len(WORDS), **sizes)).save_pretrained(folder)
    transformers.BertTokenizer(vocab={word: i for i, word in enumerate(WORDS)}).save_pretrained(folder)
    return modules.Transformer(str(folder))


def model_of(*parts):
    prompts = {"prompts": {"query": "query "}, "default_prompt_name": "query"}
    return st.SentenceTransformer(modules=parts, device="cpu", **prompts)


def whole(folder):
    pooling = modules.Pooling(16, "max", include_prompt=False)
    model = model_of(encoder(folder), pooling, modules.Dense(16, 8), modules.Normalize())
    model.max_seq_length = 6
    return model


def frozen(folder):
    model = whole(folder)
    model[0].requires_grad_(False)
    return model


def adapted(folder):
    model = whole(folder)
    model.add_adapter(peft.LoraConfig(target_modules=["query", "value"]))
    return model


def static(folder):
    return model_of(modules.StaticEmbedding(encoder(folder).tokenizer, embedding_dim=8), modules.Normalize())


def routed(folder):
    shared = encoder(folder)
    query, document = ([shared, modules.Pooling(16), modules.Dense(16, 8)] for _ in range(2))
    return model_of(modules.Router.for_query_document(query, document))


def train(model, folder):
    before, peer = model.encode(TEXTS), Peer(folder / "a")
    with running(peer) as socket:
        optimizer = starling.wrap(torch.optim.Adam(model.parameters(), 0.05), model, socket=socket)
        for _ in range(3):
            a, b, _ = model(model.preprocess(TEXTS))["sentence_embedding"]
            optimizer.zero_grad()
            (a @ b).backward()
            optimizer.step()
        optimizer.mesh.close()
    assert not np.allclose(model.encode(TEXTS), before, atol=1e-3)
    return peer


def check_export(peer, model):
    out = export(peer, "out/")
    loaded = st.SentenceTransformer(str(out), device="cpu")
    for method in ("encode_query", "encode_document"):
        np.testing.assert_allclose(getattr(loaded, method)(TEXTS), getattr(model, method)(TEXTS), atol=1e-6)
    assert not (out / "other.safetensors").exists()


@pytest.mark.parametrize("build", [whole, frozen, adapted, static, routed])
def test_an_export_gives_the_embeddings_of_the_script(build, tmp_path):
    model = build(tmp_path / "base")
    peer = train(model, tmp_path)
    check_export(peer, model)
    assert (peer.folder / "out" / "adapter_model.safetensors").exists() == (build is adapted)


def test_a_module_that_pickles_its_weights_is_refused(tmp_path):
    class Pickled(modules.Dense):
        def save(self, path, **_):
            super().save(path, safe_serialization=False)

    peer = train(model_of(encoder(tmp_path / "base"), modules.Pooling(16), Pickled(16, 8)), tmp_path)
    with pytest.raises(RuntimeError, match="Pickled does not save its weights.*call save_pretrained"):
        export(peer, "out/")


def test_the_trainer(tmp_path):
    model, peer = whole(tmp_path / "base"), Peer(tmp_path / "a")
    before = model.encode(TEXTS)
    data = datasets.Dataset.from_dict({"anchor": TEXTS * 4, "positive": TEXTS[::-1] * 4})
    options = {"max_steps": 4, "per_device_train_batch_size": 3, "learning_rate": 0.05, "save_strategy": "no"}
    args = st.SentenceTransformerTrainingArguments(str(tmp_path), report_to=[], disable_tqdm=True, **options)
    with running(peer) as socket:
        loss, callback = losses.MultipleNegativesRankingLoss(model), MeshCallback(socket=socket)
        st.SentenceTransformerTrainer(model, args, data, loss=loss, callbacks=[callback]).train()
    assert manifest(peer)["steps"] == 4 and manifest(peer)["loss"] > 0
    assert not np.allclose(model.encode(TEXTS), before, atol=1e-3)
    check_export(peer, model)
