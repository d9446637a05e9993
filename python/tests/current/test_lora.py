"""LoRA in a mesh of two, whose export loads with peft."""

from __future__ import annotations

import pathlib
from contextlib import ExitStack

import peft
import pytest
import torch
import transformers
from attached import export, manifest
from mesh import SCRIPTS, Peer
from preload import python


@pytest.mark.long
@pytest.mark.parametrize("dtype", ["bfloat16", "float16"])
def test_two_peers_train_one_adapter(tmp_path: pathlib.Path, dtype: str) -> None:
    torch.manual_seed(0)
    sizes = {"hidden_size": 32, "intermediate_size": 32, "num_hidden_layers": 1, "num_attention_heads": 2}
    config = transformers.LlamaConfig(vocab_size=16, initializer_range=0.2, **sizes)
    transformers.LlamaForCausalLM(config).save_pretrained(tmp_path / "base")
    script = (*python("peft"), SCRIPTS / "lora.py", tmp_path / "base")
    with ExitStack() as cleanup:
        a = Peer(tmp_path / "a", *script, 0, "float32")
        cleanup.callback(a.kill)
        b = Peer(tmp_path / "b", *script, 1, dtype, beside=a)
        cleanup.callback(b.kill)
        for peer in (a, b):
            peer.wait_for("(?m)^learned both halves")
        for peer in (a, b):
            peer.end(interrupt=True)

    assert all("lora_" in t["name"] for t in manifest(a)["tensors"])
    tokens = torch.arange(16).reshape(2, 8)
    logits = peft.AutoPeftModelForCausalLM.from_pretrained(export(a, "adapter/"))(tokens).logits
    torch.testing.assert_close(logits, torch.load(a.folder / "logits.pt"))
    assert torch.equal(logits[:, :-1].argmax(-1), tokens[:, 1:])
