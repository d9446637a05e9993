"""A pretrained language model and its data, for the benchmarks that fine-tune."""

from __future__ import annotations

from typing import Any

import torch
import transformers

from benchmarks.common.files import source_text

MODEL = "distilbert/distilgpt2"
VOCABULARY = 2000  # a small one leaves the cores to the exchange


def load() -> tuple[Any, Any]:
    """Return distilgpt2 without dropout, and tokens of Go source. Both keep only the most common tokens."""
    words = " ".join(source_text().decode(errors="replace").split())
    tokens: Any = torch.tensor(transformers.AutoTokenizer.from_pretrained(MODEL)(words, verbose=False).input_ids)
    common = tokens.bincount().topk(VOCABULARY).indices
    known, tokens = tokens[torch.isin(tokens, common)].unique(return_inverse=True)
    model = transformers.AutoModelForCausalLM.from_pretrained(MODEL, resid_pdrop=0.0, embd_pdrop=0.0, attn_pdrop=0.0)
    embeddings = model.get_input_embeddings().weight.detach()[known]
    model.resize_token_embeddings(VOCABULARY).weight.data.copy_(embeddings)
    return model, tokens
