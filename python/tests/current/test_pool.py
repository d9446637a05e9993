"""A model whose layers a neighbour computes has the gradient of the whole model."""

import copy

import layered
import pooled
import pytest
import torch
from pooled import gradients, loss_of, model_of, pipeline
from starling._layers.window import window
from starling.link import Refused

pytestmark = pytest.mark.filterwarnings("ignore")


@pytest.fixture(scope="module")
def llama(tmp_path_factory):
    return layered.create(tmp_path_factory.mktemp("pool"))


def distance(found, expected):
    return float((found - expected).norm() / expected.norm())


def checkpointing(**options):
    return lambda model: model.gradient_checkpointing_enable(options)


@pytest.mark.parametrize(
    ("kind", "options"),
    [
        ("llama", {}),
        ("llama", {"prepare": checkpointing(use_reentrant=False)}),
        ("llama", {"prepare": checkpointing(use_reentrant=True)}),
        ("llama", {"bits": "4"}),
        ("llama", {"dtype": torch.bfloat16}),
        ("llama", {"attn_implementation": "eager"}),
        ("gpt2", {}),
        ("mixtral", {}),
    ],
)
def test_a_caller_reads_no_layer_and_gets_the_whole_gradient(tmp_path, kind, options, caplog):
    path = layered.create(tmp_path, kind)
    with pipeline(path, **options) as peers:
        expected = gradients(model_of(path, **options))
        peers.warm_up()
        read = window.bytes
        assert distance(peers.gradients(), expected) < 1e-6
        assert (peers.count("calls"), peers.count("backups"), window.bytes) == (1, 0, read), caplog.text
        absent = [layer.mlp.parameters() for layer in peers.holder.model.modules() if hasattr(layer, "mlp")]
        assert [any(type(p).__name__.startswith("Absent") for p in each) for each in absent][3:] == [False] * 3
        assert all(p.grad is None for p in peers.holder.model.parameters())


@pytest.mark.parametrize(("bits", "limit"), [(16, 0.003), (8, 0.015), (4, 0.015)])
def test_a_stage_returns_gradients_in_the_bits_of_the_sum_but_at_least_8(llama, bits, limit):
    with pipeline(llama) as peers:
        for _ in range(3):
            found = peers.gradients(bits=bits)
        assert 1e-4 < distance(found, gradients(model_of(llama))) < limit and peers.count("calls") == 1


def against_reference(model):
    with torch.no_grad(), model.disable_adapter():
        reference = loss_of(model)
    (loss_of(model) * reference).backward()


def with_hidden_states(model):
    output = model(input_ids=layered.IDS, use_cache=False, output_hidden_states=True)
    (output.logits.square().mean() + output.hidden_states[4].square().mean()).backward()


def with_a_hook(model):
    seen = []
    mlp = model.base_model.model.model.layers[4].mlp
    with mlp.register_forward_hook(lambda _, __, y: seen.append(y)):
        (loss_of(model) + seen[0].square().mean()).backward()


def in_evaluation_mode(model):
    loss_of(model.eval()).backward()
    model.train()


def with_another_scale(model):
    module = model.base_model.model.model.layers[5].mlp.up_proj
    module.scale_layer(2)
    loss_of(model).backward()
    module.unscale_layer(2)


def twice_backward(model):
    loss = loss_of(model)
    loss.backward(retain_graph=True)
    loss.backward()


def with_a_penalty(model):
    trained = [p for p in model.parameters() if p.requires_grad]
    first = torch.autograd.grad(loss_of(model), trained, create_graph=True)
    sum(each.square().sum() for each in first).backward()


def under_autocast(model):
    with torch.autocast("cpu", torch.bfloat16):
        loss = loss_of(model)
    loss.backward()


PASSES = {
    "a disabled adapter": against_reference,
    "a cache": lambda model: loss_of(model, use_cache=True).backward(),
    "a mask": lambda model: loss_of(model, attention_mask=layered.IDS > 9).backward(),
    "two calls": lambda model: (loss_of(model) * loss_of(model)).backward(),
    "a dropped call": lambda model: (loss_of(model), loss_of(model).backward()),
    **{
        each.__name__: each
        for each in (with_hidden_states, with_a_hook, in_evaluation_mode, with_another_scale, twice_backward)
    },
    "a penalty": with_a_penalty,
    "autocast": under_autocast,
}


@pytest.mark.parametrize("name", PASSES)
def test_a_pass_that_changes_after_the_trial_has_the_whole_gradient(llama, name):
    expected = gradients(model_of(llama, attn_implementation="eager"), PASSES[name])
    with pipeline(llama, attn_implementation="eager") as peers:
        peers.warm_up()
        for _ in range(3):
            assert distance(peers.gradients(PASSES[name]), expected) < 1e-5


def test_generation_and_copies_are_those_of_the_whole_model(llama):
    expected = model_of(llama).generate(input_ids=layered.IDS, max_new_tokens=4)
    with pipeline(llama) as peers:
        peers.warm_up()
        with peers.step():
            for model in peers.caller.model, copy.deepcopy(peers.caller.model):
                assert torch.equal(model.generate(input_ids=layered.IDS, max_new_tokens=4), expected)


def test_a_holder_with_other_weights_fails_its_trial(llama, caplog):
    with pipeline(llama) as peers:
        peers.holder.model.base_model.model.model.layers[4].input_layernorm.weight.data *= 1.1
        for _ in range(4):
            assert distance(peers.gradients(), gradients(model_of(llama))) < 1e-6
        assert (peers.count("calls"), peers.holder.agent.asked) == (0, 1)
    assert caplog.text.count("reads layers 3 to 5 itself, because their holder has failed a trial: its output") == 1


def other_adapter(model):
    model.base_model.model.model.layers[4].mlp.up_proj.lora_B["default"].weight.data += 0.1


def other_scale(model):
    model.base_model.model.model.layers[4].mlp.up_proj.scale_layer(2)


@pytest.mark.parametrize("change", [other_adapter, other_scale])
def test_a_holder_that_changes_after_its_trial_refuses(llama, change):
    with pipeline(llama) as peers:
        peers.warm_up()
        change(peers.holder.model)
        assert distance(peers.gradients(), gradients(model_of(llama))) < 1e-6
        assert peers.count("backups") == 1


def failing_at(kind, fault):
    """Return a value of Agent.tamper."""
    has_failed = []

    def tamper(body, blob):
        if body["kind"] == kind or has_failed:
            has_failed.append(True)
            return fault(body, blob)
        return body, blob

    return tamper


def dies(*_):
    raise ConnectionResetError


FAULTS = {
    "dies": dies,
    "is not finite": lambda body, blob: (body, b"\xff" * len(blob)),
    "has another shape": lambda body, _: ({**body, "tensors": [["float32", 2]]}, bytes(8)),
    "is too long": lambda body, blob: ({**body, "tensors": [["int8", 9 * len(blob)]]}, 9 * blob),
    "has another kind": lambda body, blob: ({**body, "kind": "other"}, blob),
    "freezes": lambda *_: None,
}


@pytest.mark.parametrize("kind", ["output", "gradient", "adapter"])
@pytest.mark.parametrize("holders", [1, 2])
def test_a_backup_has_the_dropout_of_a_holder_that_fails(llama, kind, holders):
    def seeded(model):
        torch.manual_seed(5)
        loss_of(model).backward()

    with pipeline(llama, holders, dropout=0.3) as peers:
        peers.warm_up()
        expected = peers.gradients(seeded)
        for count, (name, fault) in enumerate(FAULTS.items(), 1):
            peers.holder.agent.tamper = failing_at(kind, fault)
            peers.caller.agent.route["patience"] = 0.1 if name == "freezes" else pooled.NEVER
            assert torch.equal(peers.gradients(seeded), expected), name
            if holders == 1 or name != "freezes":  # the short patience may end for the second holder too
                assert peers.count("backups") == (count if holders == 1 else 0), name
        assert holders == 1 or peers.holders[1].agent.asked == 1 + len(FAULTS)


def test_a_caller_asks_a_late_holder_once_in_a_step(llama):
    with pipeline(llama) as peers:
        peers.warm_up()
        peers.holder.agent.tamper = dies
        peers.gradients(lambda model: [loss_of(model).backward() for _ in range(3)])
        assert peers.count("calls") == 1


def test_a_peer_returns_to_its_own_layers_without_a_route(llama):
    def resident(peer):
        return [layer.index for layer in peer.pool._layers.all if not layer.block.is_absent]

    with pipeline(llama) as peers:
        own = resident(peers.caller)
        peers.warm_up()
        assert (resident(peers.caller), resident(peers.holder)) == ([0, 1, 2], [3, 4, 5])
        peers.caller.agent.route = {"first": 0, "count": 0, "patience": 0}
        assert distance(peers.gradients(), gradients(model_of(llama))) < 1e-6
        assert resident(peers.caller) == own != [0, 1, 2]


class Doubled(torch.autograd.Function):
    @staticmethod
    def forward(ctx, x):
        return 2 * x

    @staticmethod
    def backward(ctx, dy):
        return 2 * dy


class Chain(torch.nn.Module):
    """Calls the layers of a Llama, with a function between them."""

    def __init__(self, llama, between):
        super().__init__()
        self.layers, self.between = llama.layers, between
        self.embed, self.rotary = llama.embed_tokens, llama.rotary_emb

    def forward(self, input_ids, **_):
        x = self.embed(input_ids)
        angles = self.rotary(x, torch.arange(x.shape[1])[None])
        for layer in self.layers:
            x = self.between(layer(x, position_embeddings=angles))
        return type("Output", (), {"last_hidden_state": x, "__getattr__": lambda *_: None})()


def chained(between):
    def prepare(model):
        model.base_model.model.model = Chain(model.base_model.model.model, between)

    return prepare


def test_a_model_that_computes_between_its_layers_reads_them(llama):
    prepare = chained(lambda x: x.tanh())
    with pipeline(llama, prepare=prepare) as peers:
        for _ in range(3):
            assert distance(peers.gradients(), gradients(model_of(llama, prepare=prepare))) < 1e-6
        assert peers.count("calls") == 0


def test_a_function_of_autograd_between_layers_is_refused(llama):
    refusal = pytest.raises(Refused, match="autograd.Function between two layers: set train.pool=never")
    with pipeline(llama, prepare=chained(Doubled.apply)) as peers, refusal:
        peers.warm_up()
