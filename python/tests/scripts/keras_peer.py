"""Trains a Keras model, and saves what a test compares between peers: keras_peer.py OFFSET"""

import pickle
import sys
import time
from pathlib import Path

import keras
import numpy as np
from keras import layers
from starling.keras import MeshCallback

offset = int(sys.argv[1])
for _ in range(offset):
    layers.Dense(1)  # advances the counter in the names
keras.utils.set_random_seed(0)
x = np.random.default_rng(0).normal(size=(256, 4)).astype("float32")
y = x @ [[1], [2], [3], [4]]

normalization, dropout = layers.Normalization(), layers.Dropout(0.05)
normalization.adapt(x + offset / 10)
frozen = layers.Dense(8, trainable=False, kernel_initializer=keras.initializers.Identity())
parts = [normalization, frozen, layers.Dense(16), layers.BatchNormalization(momentum=0.9), dropout]
model = keras.Sequential([keras.Input((4,)), *parts, layers.Dense(1)])
model.compile(keras.optimizers.Adam(keras.optimizers.schedules.CosineDecay(0.05, 160)), "mse")
callback = MeshCallback()


def wait_for_the_other(batch, logs):
    """JAX compiles for a while, in which the other peer must not finish the run."""
    time.sleep(0.005 if callback.mesh.rounds > 2 else 0.2)


pause = keras.callbacks.LambdaCallback(on_train_batch_end=wait_for_the_other)
model.fit(x, y, batch_size=16, epochs=10, verbose=0, callbacks=[callback, pause])
result = {
    "predicted": model.predict(x, batch_size=256, verbose=0),
    "wanted": y,
    "weights": model.get_weights(),
    "seed": int(keras.ops.convert_to_numpy(dropout.seed_generator.state)[0]),
    "mixes": callback.mesh.rounds,
}
Path("result").write_bytes(pickle.dumps(result))
