"""A stage refuses bad requests without harm, and frees those that their callers abandon."""

import copy
import gc
import json
import random
import threading
import weakref

import layered
import pooled
import pytest
import torch
from starling._pool import calls, messages
from starling.link import _LENGTHS

pytestmark = pytest.mark.filterwarnings("ignore")


@pytest.fixture(scope="module")
def llama(tmp_path_factory):
    return layered.create(tmp_path_factory.mktemp("pool"))


@pytest.fixture
def peers(llama, monkeypatch):
    """Yield a pipeline, with the messages of a valid call in its attribute sent. It must still work afterwards."""
    send, sent = messages.send, {}

    def record(link, kind, tensors=(), **fields):
        sent[kind] = list(tensors), copy.deepcopy(fields)
        send(link, kind, tensors, **fields)

    with pooled.pipeline(llama) as peers:
        peers.warm_up()
        with monkeypatch.context() as patch:
            patch.setattr(messages, "send", record)
            expected = peers.gradients()
        peers.sent = sent
        yield peers
        assert torch.equal(peers.gradients(), expected) and peers.count("backups") == 0


def forward(peers, link, tensors=None, **changes):
    usual, fields = peers.sent["forward"]
    messages.send(link, "forward", usual if tensors is None else tensors, **{**fields, "step": peers.number, **changes})
    return link.read()[0]


def test_a_stage_names_what_is_wrong(peers):
    (x, *others), fields = peers.sent["forward"]
    cases = [
        ({"step": 0}, "another step"),
        ({"step": 99}, "another step"),
        ({"step": "4"}, "another step"),
        ({"first": 0}, "does not hold these layers"),
        ({"first": 4}, "no forward pass through layers of this model"),
        ({"first": -3}, "no forward pass through layers of this model"),
        ({"arguments": []}, "no forward pass through layers of this model"),
        ({"arguments": [[[], {"mask": {"tensor": 99}}]] * 3}, "names no tensor"),
        ({"arguments": [[[[[[[[1]]]]]], {}]] * 3}, "nested too deeply"),
        ({"states": [1, 2, 3]}, "another state"),
        ({"probe": [2 * each for each in fields["probe"]]}, "other values"),
        ({"seed": 0.5}, "the field seed is no int"),
        ({"tensors": []}, "no tensor of fractions"),
        ({"tensors": [x.long(), *others]}, "no tensor of fractions"),
        ({"tensors": [x[..., :7], *others]}, "RuntimeError"),
        ({"tensors": [x[:, :7], *others]}, "RuntimeError"),
    ]
    with peers.step():
        for changes, cause in cases:
            with peers.stage() as link:
                assert cause in forward(peers, link, **changes).get("why", ""), changes


@pytest.mark.parametrize(
    ("entries", "size", "cause"),
    [
        ([["float32", 1 << 40]], 4, "do not have the size"),
        ([["float32", 1 << 29]], 1 << 31, "too many requests"),
        ([["float32", -1, -1]], 4, "no valid type or shape"),
        ([["object", 1]], 8, "no valid type or shape"),
        ([["int8", 1]] * 2000, 2000, "exceed its limit"),
    ],
)
def test_a_stage_refuses_a_head_before_it_reads_the_tensors(peers, entries, size, cause):
    with peers.step(), peers.stage() as link:
        body = {**peers.sent["forward"][1], "kind": "forward", "step": peers.number, "tensors": entries}
        text = json.dumps(body).encode()
        link._socket.sendall(_LENGTHS.pack(len(text), size) + text)
        assert cause in link.read()[0]["why"]


def test_a_stage_refuses_an_input_for_which_it_lacks_the_memory(peers):
    with peers.step(), peers.stage() as link, pytest.MonkeyPatch.context() as patch:
        patch.setattr("starling._layers.budget.of", lambda _: type("Memory", (), {"free": 100_000}))
        assert forward(peers, link)["why"] == "it lacks the memory for this input"


def test_a_backward_pass_must_fit_its_call(peers):
    (dy,), _ = peers.sent["backward"]
    with peers.step():
        for tensors, bits in ([dy[:1]], 32), ([dy.transpose(0, 1)], 32), ([dy.int()], 32), ([dy], 7), ([], 32):
            with peers.stage() as link:
                assert forward(peers, link)["kind"] == "output"
                messages.send(link, "backward", tensors, bits=bits)
                assert link.read()[0]["kind"] == "refused"


@pytest.mark.parametrize("ending", ["the caller closes", "the step ends", "the graph is dropped"])
def test_an_abandoned_pass_is_freed(peers, monkeypatch, ending):
    freed, create = threading.Event(), calls.Passes.__init__

    def watch(passes, call):
        create(passes, call)
        weakref.finalize(passes, freed.set)

    gc.disable()  # a cycle would keep the memory of a device for too long
    try:
        with monkeypatch.context() as patch, peers.step():
            patch.setattr(calls.Passes, "__init__", watch)
            if ending == "the graph is dropped":
                pooled.loss_of(peers.caller.model)
            else:
                with peers.stage() as link:
                    assert forward(peers, link)["kind"] == "output" and not freed.is_set()
                    if ending == "the step ends":
                        peers.holder.pool.end_step()
                        assert freed.wait(60)
            assert freed.wait(60)
    finally:
        gc.enable()


VALUES = [None, True, -1, 0, 3, 1 << 70, 0.5, "", "float16", "x" * 999, [], [[]], {}, {"tensor": 0}, {"tensor": 1}]


def mutated(value, rng):
    """Replace, drop or repeat one part of a JSON value."""
    if not isinstance(value, (dict, list)) or not value or rng.random() < 0.15:
        return rng.choice(VALUES)
    value = copy.copy(value)
    key = rng.choice(list(value) if isinstance(value, dict) else range(len(value)))
    if (chance := rng.random()) < 0.1:
        del value[key]
    elif chance < 0.2 and isinstance(value, list):
        value.append(value[key])
    else:
        value[key] = mutated(value[key], rng)
    return value


def test_a_stage_answers_each_mutated_request(peers):
    print("seed", seed := 1)
    rng, kinds = random.Random(seed), set()
    tensors, fields = peers.sent["forward"]
    blob = b"".join(t.numpy().tobytes() for t in tensors)
    with peers.step():
        valid = {**fields, "step": peers.number, "tensors": [[messages.NAMES[t.dtype], *t.shape] for t in tensors]}
        for _ in range(400):
            name = rng.choice([*valid, *["arguments", "tensors"] * 4])
            body = {**valid, name: mutated(valid[name], rng)}
            if body["training"] is not False:  # that request waits for the script to evaluate
                with peers.stage() as link:
                    link.send("forward", blob, **body)
                    kinds.add(link.read()[0]["kind"])
    assert kinds == {"output", "refused"}


def test_a_caller_survives_each_mutated_answer(llama):
    print("seed", seed := 1)
    rng = random.Random(seed)

    def tamper(body, blob):
        if rng.random() < 0.3:
            name = rng.choice(list(body))
            body = {**body, name: mutated(body[name], rng)}
        return body, blob

    with pooled.pipeline(llama) as peers:
        peers.warm_up()
        expected = peers.gradients()
        peers.holder.agent.tamper = tamper
        for _ in range(60):
            assert torch.equal(peers.gradients(), expected)
        assert 10 < peers.count("backups") < 60
