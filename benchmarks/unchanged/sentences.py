"""Trains an encoder with sentence-transformers: sentences.py EPOCHS | score"""

from __future__ import annotations

import sys

import sentence_transformers as st
import torch
from datasets import Dataset
from huggingface_hub import upload_folder
from sentence_transformers.sentence_transformer.losses import MultipleNegativesRankingLoss

from benchmarks.unchanged.text import HELD_OUT, pairs

first, second = map(list, zip(*pairs()))
if sys.argv[1] == "score":
    model = st.SentenceTransformer("out/final")
    similarity = model.similarity(model.encode(first[:HELD_OUT]), model.encode(second[:HELD_OUT]))
    print(float(torch.nn.functional.cross_entropy(20 * similarity, torch.arange(HELD_OUT))))
else:
    model = st.SentenceTransformer("base")
    args = st.SentenceTransformerTrainingArguments(
        "out", num_train_epochs=int(sys.argv[1]), per_device_train_batch_size=16, save_steps=250, report_to="wandb"
    )
    rows = Dataset.from_dict({"anchor": first[HELD_OUT:], "positive": second[HELD_OUT:]})
    st.SentenceTransformerTrainer(model, args, train_dataset=rows, loss=MultipleNegativesRankingLoss(model)).train()
    model.save_pretrained("out/final")
    upload_folder(repo_id="test/model", folder_path="out/final")
