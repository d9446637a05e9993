"""The callback for Keras in one process. test_keras.py runs this file under each back end."""

import os
from unittest import mock

import keras
import numpy as np
import pytest
import starling
from agent import agent
from attached import export, manifest, running
from clocked import clocked
from defeat import no_warning
from keras import layers
from mesh import Peer
from restarts import Restarts
from starling._agent.spans import Span
from starling._frameworks.keras.variables import Variables
from starling.keras import MeshCallback, load_weights

X = np.random.default_rng(0).normal(size=(32, 4)).astype("float32")
Y = X.sum(1, keepdims=True)


@pytest.fixture(autouse=True)
def as_in_a_new_process(monkeypatch):
    monkeypatch.setattr(starling.Mesh, "current", None)
    with no_warning():
        yield


def network(optimizer="sgd", *middle):
    keras.utils.set_random_seed(0)
    model = keras.Sequential([keras.Input((4,)), layers.Dense(3), *middle, layers.Dense(1)])
    model.compile(optimizer, "mse", metrics=["mae"])
    return model


def fit(model, *callbacks, x=X, y=Y, **options):
    options = {"batch_size": 8, "verbose": 0, "shuffle": False, **options}
    return model.fit(x, y, callbacks=list(callbacks), **options)


def assert_same(a, b):
    for ours, theirs in zip(a.get_weights(), b.get_weights(), strict=True):
        np.testing.assert_allclose(ours, theirs, atol=1e-5)


class Slope(keras.Model):
    """A model whose one weight falls by the learning rate in each step of SGD."""

    def __init__(self, optimizer):
        super().__init__()
        self.w = self.add_weight((), "zeros", name="w")
        self.compile(optimizer, lambda y, predicted: predicted)

    def call(self, x):
        return self.w + 0 * x[:, 0]


class Positions(keras.callbacks.Callback):
    """Records the epoch and the weight of a Slope after each batch."""

    def __init__(self):
        super().__init__()
        self.epochs, self.weights = [], [0.0]

    def on_epoch_begin(self, epoch, logs):
        self._epoch = epoch

    def on_train_batch_end(self, batch, logs):
        self.epochs.append(self._epoch)
        self.weights.append(float(self.model.w))

    def rates(self):
        return -np.diff(self.weights)


def test_names_and_policies():
    def build():
        base = keras.Sequential([layers.Dense(2), layers.BatchNormalization()])
        base.trainable = False
        recurrent = [layers.Reshape((1, 2)), layers.Bidirectional(layers.SimpleRNN(1, use_bias=False, dropout=0.5))]
        parts = [layers.Normalization(), base, *recurrent, layers.BatchNormalization(center=False, scale=False)]
        model = keras.Sequential([keras.Input((4,)), *parts, layers.Dense(2, lora_rank=1, name="head_2")])
        model.compile("adam", "mse", metrics=["mae"])
        return model

    first, second = (Variables(build(), None, None) for _ in range(2))
    assert first.tensors == second.tensors
    policies = {t.name: t.policy for t in first.tensors}
    wanted = {
        "normalization.mean": "keep",
        "sequential.dense.kernel": "frozen",
        "sequential.batch_normalization.moving_variance": "frozen",
        "bidirectional.forward_simple_rnn.simple_rnn_cell.kernel": "average",
        "batch_normalization.moving_mean": "average",
        "batch_normalization.moving_variance": "variance",
        "head_2.kernel": "frozen",
        "head_2.lora_kernel_a": "average",
    }
    assert policies.items() >= wanted.items() and len(policies) == len(build().weights)
    thawed = {t.name: t.policy for t in Variables(build(), {"*": "average"}, None).tensors}
    assert [thawed[name] for name in list(wanted)[:3]] == ["keep", "average", "variance"]


def test_without_an_agent_it_trains_alone():
    ours, theirs = network(), network()
    fit(ours, MeshCallback(), epochs=2, shuffle=True)
    fit(theirs, epochs=2, shuffle=True)
    assert_same(ours, theirs)


def test_a_mix_lasts_and_a_stop_ends_fit(tmp_path):
    model, seen, losses = Slope(keras.optimizers.SGD(0.25)), Positions(), []

    def talk(a):
        a.welcome()
        a.turn()
        copies = read.call_count
        losses.append(a.turn(step=1)["loss"])
        losses.append(a.expect("step")[0]["loss"])
        assert read.call_count == copies, "nothing is copied unless the agent asks"
        a.tensor("w")[...] = 7
        a.go("changed", 2)
        losses.append(a.turn(step=3)["loss"])
        a.expect("step")
        a.link.send("give")
        a.expect("given")
        assert a.tensor("w") == 6.5
        a.tensor("w")[...] = 3
        a.go("stop", 4, why="steps")
        a.expect("bye")

    spy = mock.patch.object(Variables, "read_spans", autospec=True, side_effect=Variables.read_spans)
    with spy as read, agent(tmp_path, talk) as at:
        fit(model, MeshCallback(socket=at), seen, epochs=5, batch_size=4)
    assert seen.weights == [0, -0.25, 7, 6.75, 3] and float(model.w) == 3
    assert losses == [0, -0.25, 7]


def test_a_run_that_is_over_takes_no_step(tmp_path):
    def talk(a):
        a.welcome()
        a.turn("stop", why="steps")
        a.expect("bye")

    model = Slope("sgd")
    with agent(tmp_path, talk) as at:
        fit(model, MeshCallback(socket=at), steps_per_epoch=2)
    assert float(model.w) == 0
    assert fit(model).epoch == [0]


def test_metrics_are_reported(tmp_path):
    logged = {}

    def talk(a):
        a.welcome()
        while (body := a.link.read()[0])["kind"] != "bye":
            logged.update(body["values"]) if body["kind"] == "log" else a.go(step=1)

    with agent(tmp_path, talk) as at:
        history = fit(network(), MeshCallback(socket=at), epochs=2, validation_data=(X, Y)).history
    assert logged == {name: history[name][0] for name in ("mae", "val_loss", "val_mae")}


class Batches(keras.utils.PyDataset):
    def __init__(self):
        super().__init__()
        self.read = []

    def __len__(self):
        return 8

    def __getitem__(self, i):
        self.read.append(i)
        return X[:2], Y[:2]


def test_a_late_peer_follows_the_clock(tmp_path, monkeypatch):
    model = Slope(keras.optimizers.SGD(keras.optimizers.schedules.PolynomialDecay(32.0, 32, 0.0)))
    seen, data = Positions(), Batches()
    with clocked(tmp_path, monkeypatch, advance=3, start=10) as run:
        monkeypatch.setattr(Variables, "take", lambda _: None)  # this agent never asks for the weights
        fit(model, seen, MeshCallback(), x=data, y=None, batch_size=None, epochs=4)
    positions = np.array([10, 11, 14, 17, 20, 23, 26, 29])
    assert seen.epochs == list(positions // 8)
    assert [step["rate"] for step in run.steps] == list(32 - positions)
    assert list(seen.rates()) == list((32 - positions) * [1, *[3] * 7])
    assert data.read[-8:] == list(range(8)), "an epoch continues with the batches that were not read"
    assert isinstance(model.optimizer.get_config()["learning_rate"], dict) and len(model.optimizer.variables) == 1


def test_the_gain_applies_to_the_rate_of_a_callback(tmp_path, monkeypatch):
    model, seen = Slope(keras.optimizers.SGD(9.0, gradient_accumulation_steps=2)), Positions()
    halving = keras.callbacks.LearningRateScheduler(lambda epoch: 0.5**epoch)
    with clocked(tmp_path, monkeypatch, advance=2) as run:
        history = fit(model, seen, MeshCallback(), halving, epochs=2, batch_size=4).history
    assert [(step["stride"], step["rate"]) for step in run.steps] == [(2, 1)] * 2 + [(2, 0.5)] * 2
    assert list(seen.rates()) == [0, 2, 0, 2, 0, 1, 0, 1]
    assert history["learning_rate"] == [1, 0.5]


def test_a_lone_peer_trains_as_without_an_agent_despite_overflows(tmp_path):
    def script(*callbacks):
        model = network()
        optimizer = keras.optimizers.LossScaleOptimizer(keras.optimizers.Adam(0.01), initial_scale=2.0**127)
        model.compile(optimizer, "mse", steps_per_execution=3)
        fit(model, *callbacks, y=Y * 9, epochs=4)
        return model

    peer = with_goal(tmp_path / "a", "sooner")
    with running(peer) as socket:
        model = script(MeshCallback(socket=socket))
    assert_same(model, script())
    assert 0 < manifest(peer)["steps"] == int(model.optimizer.iterations) < 16


def test_each_peer_has_its_own_order_and_masks(tmp_path):
    def losses(peer, *middle, shuffle):
        found = []

        def talk(a):
            a.welcome(peer=peer)
            while (body := a.link.read()[0])["kind"] != "bye":
                if body["kind"] == "step":
                    found.append(body.get("loss"))
                    a.go()

        with agent(tmp_path, talk) as at:
            fit(network("sgd", *middle), MeshCallback(socket=at), shuffle=shuffle, steps_per_epoch=1)
        starling.Mesh.current = None
        return found[1]

    assert losses("a", shuffle=True) == losses("a", shuffle=True) != losses("b", shuffle=True)
    assert len({losses(peer, layers.Dropout(0.5, seed=1), shuffle=False) for peer in "aab"}) == 2


def test_a_stream_trains_without_the_clock(tmp_path, monkeypatch, caplog):
    with clocked(tmp_path, monkeypatch, advance=2) as run:
        fit(network(), MeshCallback(), x=((X, Y) for _ in range(5)), y=None, batch_size=None)
    assert len(run.steps) == 5 and "total" not in run.steps[-1]
    assert "pass steps_per_epoch" in caplog.text


def adam():
    return keras.optimizers.Adam(keras.optimizers.schedules.CosineDecay(0.1, 16))


def with_goal(folder, goal):
    peer = Peer(folder)
    peer.kill()
    peer.log.unlink()
    peer._command += ["--set", f"train.goal={goal}"]
    peer.start()
    return peer


@pytest.mark.parametrize("goal", ["sooner", "better"])
def test_a_restart_continues_as_if_nothing_had_happened(goal, tmp_path, caplog):
    class Interrupt(keras.callbacks.Callback):
        def on_epoch_end(self, epoch, logs):
            if epoch == 1:
                raise KeyboardInterrupt

    alone, first, second, third = (network(adam()) for _ in range(4))
    fit(alone, epochs=4)
    peer = with_goal(tmp_path / "a", goal)
    with running(peer) as socket:
        callback = MeshCallback(socket=socket)
        with pytest.raises(KeyboardInterrupt):
            fit(first, callback, Interrupt(), epochs=4)
        callback.mesh.close()
    with running(peer) as socket:
        assert fit(second, MeshCallback(socket=socket), epochs=4).epoch == [2, 3]
    assert_same(second, alone)
    assert int(second.optimizer.iterations) == manifest(peer)["steps"] == 16
    with running(peer) as socket:
        assert fit(third, MeshCallback(socket=socket), epochs=4).epoch == []
    assert "already" in caplog.text
    assert_same(third, second)
    for name in ("out.safetensors", "out.npz", "out/"):
        loaded = network()
        load_weights(loaded, export(peer, name))
        assert_same(loaded, second)
    with pytest.raises(ValueError, match='"batch_normalization.gamma" is missing in .* and .3. in the model'):
        load_weights(network("sgd", layers.BatchNormalization()), peer.folder / "out.npz")
    with pytest.raises(ValueError, match="not a safetensors file"):
        load_weights(network(), peer.log)


def test_two_fits_and_the_best_weights(tmp_path):
    def script(*callbacks):
        model = network(adam())
        fit(model, *callbacks, epochs=2)
        worst = keras.callbacks.EarlyStopping("val_loss", mode="max", patience=1, restore_best_weights=True)
        assert fit(model, worst, *callbacks, epochs=9, initial_epoch=2, validation_data=(X, Y)).epoch == [2, 3]
        return model

    peer = with_goal(tmp_path / "a", "sooner")
    with running(peer) as socket:
        model = script(MeshCallback(socket=socket))
    assert_same(model, script())
    loaded = network()
    load_weights(loaded, export(peer, "out.npz"))
    assert_same(loaded, model)


def test_unfreezing_names_the_policy(tmp_path):
    model = network()
    model.layers[0].trainable = False
    with running(Peer(tmp_path / "a")) as socket:
        fit(model, MeshCallback(socket=socket))
        model.layers[0].trainable = True
        model.compile("sgd", "mse")
        with pytest.raises(starling.Refused, match=r'policies={"\*": "average"}'):
            fit(model, MeshCallback(socket=socket))


@pytest.mark.parametrize("dtype", ["float32", "bfloat16"])
def test_spans_move_only_their_elements(dtype):
    model = keras.Sequential([keras.Input((4,)), layers.Dense(3, dtype=dtype)])
    variables, (kernel, _) = Variables(model, None, None), model.get_weights()
    values, spans = np.arange(1, 9).astype(dtype), [Span(0, 2, 7), Span(1, 0, 3, 5 * np.dtype(dtype).itemsize)]
    variables.write_spans(spans, bytearray(values.tobytes()))
    kernel = np.concatenate([kernel.ravel()[:2], values[:5], kernel.ravel()[7:]]).reshape(4, 3)
    np.testing.assert_equal(model.get_weights(), [kernel, values[5:]])
    variables.read_spans(spans, slot := bytearray(values.nbytes))
    assert slot == values.tobytes()


def test_an_edited_rate_overrides_the_saved_one(tmp_path, monkeypatch, caplog):
    restarts, rates = Restarts(tmp_path, monkeypatch), []
    halving = keras.callbacks.LearningRateScheduler(lambda _, rate: rate / 2)
    for epochs, given in enumerate([1.0, 1.0, 8.0], 1):
        with restarts.process():
            model = Slope(keras.optimizers.SGD(given))
            rates += fit(model, MeshCallback(), halving, epochs=epochs).history["learning_rate"]
    assert rates == [0.5, 0.25, 4] and caplog.text.count("learning_rate was edited") == 1


def test_tensorflow_is_refused(monkeypatch):
    callback = MeshCallback(socket="unused")
    monkeypatch.setattr(keras.backend, "backend", lambda: "tensorflow")
    with pytest.raises(starling.Refused, match="set KERAS_BACKEND"):
        callback.on_train_begin()


def test_wrap_names_the_callback():
    model = network()
    with pytest.raises(TypeError, match="starling.keras.MeshCallback"):
        starling.wrap(model.optimizer, model)


if os.environ["KERAS_BACKEND"] == "jax":

    def test_a_session_names_the_callback():
        with pytest.raises(TypeError, match="starling.keras.MeshCallback"):
            starling.session(network())


if os.environ["KERAS_BACKEND"] == "torch":

    def test_a_plain_loop(tmp_path):
        import torch

        model, peer = network("sgd", layers.Dropout(0.5), layers.BatchNormalization()), Peer(tmp_path / "a")
        with running(peer) as socket:
            optimizer = starling.wrap(torch.optim.SGD(model.parameters(), 0.1), model, socket=socket)
            for _ in range(3):
                model(X, training=True).square().mean().backward()
                optimizer.step()
            optimizer.mesh.close()
        policies = {t.name.rpartition("/")[2]: t.policy for t in optimizer.mesh.model.tensors}
        trained = dict.fromkeys(["kernel", "bias", "gamma", "beta", "moving_mean"], "average")
        assert policies == {**trained, "moving_variance": "variance"} and manifest(peer)["steps"] == 3

    def test_an_optimizer_that_its_first_step_builds_resumes(tmp_path, monkeypatch):
        class Own(Slope):
            def train_step(self, data):
                self.second.apply([keras.ops.ones(())], [self.w])
                return {}

        restarts = Restarts(tmp_path, monkeypatch)
        for _ in range(2):
            model = Own("sgd")
            model.second = keras.optimizers.Adam()
            with restarts.process():
                fit(model, MeshCallback())
        assert restarts.steps == 8
        assert int(model.second.iterations) == 7, "the saved state replaces that of the first step"
