"""Trains a CNN with Keras: keras_fit.py EPOCHS | score"""

from __future__ import annotations

import sys

import keras
import wandb
from huggingface_hub import upload_folder

from benchmarks.unchanged import images

held_out = tuple(part.numpy() for part in images.load("t10k", 4000).tensors)
if sys.argv[1] == "score":
    print(keras.saving.load_model("out/final.keras").evaluate(*held_out, verbose=0)[0])
else:
    keras.utils.set_random_seed(0)
    wandb.init()
    layers = keras.layers
    features = layers.Conv2D(32, 3, activation="relu"), layers.Conv2D(64, 3, activation="relu"), layers.MaxPool2D(4)
    model = keras.Sequential([layers.Reshape((28, 28, 1)), *features, layers.Flatten(), layers.Dense(10, "softmax")])
    model.compile("adam", "sparse_categorical_crossentropy", metrics=["accuracy"])
    callbacks = [
        keras.callbacks.ModelCheckpoint("out/best.keras", save_best_only=True),
        keras.callbacks.LambdaCallback(on_epoch_end=lambda _, logs: wandb.log(logs)),
    ]
    x, y = (part.numpy() for part in images.load("train", 9600).tensors)
    model.fit(x, y, epochs=int(sys.argv[1]), validation_data=held_out, callbacks=callbacks, verbose=2)
    model.save("out/final.keras")
    upload_folder(repo_id="test/model", folder_path="out")
