"""Buffers keep their layout, their size and their meaning through a mix."""

import pytest
import torch
from starling.pytorch import Module
from torch import nn
from torch.ao import quantization
from torch.nn.functional import normalize

pytestmark = pytest.mark.filterwarnings("ignore:.*(quantization is deprecated|reduce_range)")


def holding(persistent=True, **buffers):
    model = nn.Linear(2, 3)
    for name, value in buffers.items():
        model.register_buffer(name, value, persistent)
    return model


def settled(model, policies=None):
    """Return the Module of a model in shared memory, and the agent's views by name."""
    module = Module(model, policies)
    memory, offsets = bytearray(4096 * len(module.tensors)), range(0, 4096 * len(module.tensors), 4096)
    module.settle(memory, offsets, live=True)
    module.after_turn(changed=True, final=False)
    return module, {t.name: module.view(memory, at, t) for t, at in zip(module.tensors, offsets)}


def turn(module, mix=lambda: None, final=False):
    module.give()
    module.before_turn(1)
    mix()
    module.take()
    module.after_turn(changed=True, final=final)


def averaged(model):
    return {t.name for t in Module(model).tensors if t.policy == "average"}


def quantised():
    model = nn.Sequential(quantization.QuantStub(), nn.Linear(4, 3))
    model.qconfig = quantization.get_default_qat_qconfig("fbgemm")
    return quantization.prepare_qat(model)


def test_queues_flags_and_observers_are_not_averaged():
    model = holding(queue=torch.randn(4, 2), center=torch.randn(1, 2), is_ready=torch.zeros(()))
    assert averaged(model) == {"weight", "bias", "center"}
    assert averaged(holding(keys=torch.randn(4, 2), ptr=torch.tensor(0))) == {"weight", "bias"}
    assert averaged(quantised()) == {"1.weight", "1.bias"}
    assert Module(model).describe()["withholds"]
    assert "withholds" not in Module(model, {"queue": "keep", "is_ready": "copy"}).describe()


def test_a_joining_peer_gets_no_queue_that_has_held_samples():
    model = holding(queue=torch.randn(4, 2), bank=torch.randn(4, 2), order=torch.randperm(4))
    module, _ = settled(model)
    model.queue[0] = 1
    assert module.save_buffers()[1] == ["bank", "order"]
    turn(module)
    assert module.save_buffers()[1] == ["bank", "order"]


def test_observers_resize_and_are_restored():
    model, restarted = quantised(), quantised()
    module, _ = settled(model)
    model(torch.randn(8, 4))
    turn(module)
    assert model[1].weight_fake_quant.scale.shape == (3,)
    file, _ = module.save_buffers()
    settled(restarted)[0].load_buffers(b"".join(file), "")
    for name, t in restarted[1].weight_fake_quant.state_dict().items():
        assert t.equal(model[1].weight_fake_quant.state_dict()[name]), name


def test_a_resized_buffer_is_no_longer_averaged(caplog):
    model = holding(table=torch.rand(2, 2))
    module, views = settled(model)
    model.table.resize_(3, 2).fill_(7)
    turn(module, views["table"].zero_)
    assert model.table.tolist() == [[7, 7]] * 3
    assert '"table" has changed its shape' in caplog.text


@pytest.mark.parametrize(
    "value", [torch.ones(5), torch.ones(4, dtype=torch.int64), torch.ones(2, 2)], ids=["size", "type", "shape"]
)
def test_a_donor_cannot_reshape_a_constant(value):
    model = holding(persistent=False, features=torch.zeros(4))
    file, _ = Module(holding(persistent=False, features=value, unknown=value.clone())).save_buffers()
    assert Module(model).load_buffers(b"".join(file), "b") == {}
    assert model.features.tolist() == [0] * 4


class Features(nn.Linear):
    """Has a random tensor that is not copied, a table, and a recurrent state."""

    def __init__(self, kind, seed, table=torch.float32):
        super().__init__(2, 3)
        self.kind, self.draw = kind, torch.randn(8, 4, generator=torch.Generator().manual_seed(seed)).clone
        self.table, self.state = torch.arange(5000.0).sin().to(table), torch.randn(4)
        if kind == "attribute":
            self.random = self.draw()
        else:
            initial = {"complex": self.draw() * 1j, "filled": torch.zeros(8, 4)}.get(kind)
            self.register_buffer("random", initial, persistent=kind == "added")

    def run(self, module, steps):
        if self.kind not in ("attribute", "complex"):
            self.random = self.draw()
        for _ in range(steps):
            self.state = torch.randn(4)
            turn(module)


@pytest.mark.parametrize("kind", ["attribute", "complex", "lazy", "added", "filled"])
@pytest.mark.parametrize(("seed", "policies", "warns"), [(1, None, 1), (0, None, 0), (1, {"random": "keep"}, 0)])
def test_a_random_tensor_that_is_not_copied_is_compared(caplog, kind, seed, policies, warns):
    donor, joiner = Features(kind, 0), Features(kind, seed, torch.bfloat16)
    module = settled(donor)[0]
    assert module.describe()["buffers"]
    donor.run(module, 1)
    file = b"".join(module.save_buffers()[0])
    module = settled(joiner, policies)[0]
    module.load_buffers(file, "lab-2")
    joiner.run(module, 9)
    assert len(caplog.messages) == warns
    assert caplog.text.count('the fixed tensor "random" has other values here than in the model of lab-2') == warns


def test_the_policy_keep_holds_for_a_non_persistent_buffer():
    file, _ = Module(holding(persistent=False, mine=torch.ones(2), common=torch.ones(2))).save_buffers()
    model = holding(persistent=False, mine=torch.zeros(2), common=torch.zeros(2))
    Module(model, {"mine": "keep"}).load_buffers(b"".join(file), "b")
    assert (model.mine.tolist(), model.common.tolist()) == ([0, 0], [1, 1])


@pytest.mark.parametrize("before", [True, False])
def test_a_layout_survives_joining_and_mixing(before):
    model = nn.Conv2d(3, 4, 2).to(memory_format=torch.channels_last if before else torch.contiguous_format)
    model.register_buffer("offset", torch.tensor([0.6, 0.0, 0.8]).expand(2, 3))  # unit vectors, which a guard writes
    model.register_buffer("running_var", torch.rand(3).expand(2, 3))
    module, views = settled(model)
    model.weight.data = model.weight.data.to(memory_format=torch.channels_last)
    want = torch.randn(4, 3, 2, 2)
    turn(module, lambda: views["weight"].copy_(want))
    assert model.weight.equal(want)
    assert model.weight.is_contiguous(memory_format=torch.channels_last)
    assert model.offset.stride() == (0, 1)


def test_a_large_model_in_another_layout_is_copied_only_on_request():
    model = nn.Conv2d(128, 128, 3)
    assert Module(model).parameters == "shared"
    assert Module(model.to(memory_format=torch.channels_last)).parameters == "copied"


@pytest.mark.parametrize("axis", [0, 1])
def test_averaged_unit_vectors_keep_their_length(axis):
    model = holding(prototypes=normalize(torch.randn(5, 8), dim=axis), codebook=torch.full((5, 8), 4.0))
    module, views = settled(model)
    want = model.prototypes.clone()
    turn(module, lambda: [views[name].mul_(0.5) for name in ("prototypes", "codebook")])
    assert torch.allclose(model.prototypes, want, atol=1e-6)
    assert model.codebook.unique().tolist() == [2]


def test_averaged_counts_do_not_become_negative():
    model = holding(cluster_size=torch.tensor([0.25, 3]), mean=torch.tensor([0.25, 3]))
    module, views = settled(model)
    turn(module, lambda: [views[name].sub_(1) for name in ("cluster_size", "mean")])
    assert (model.cluster_size.tolist(), model.mean.tolist()) == ([0.25, 2], [-0.75, 2])


def test_a_code_stays_near_the_data_if_its_sum_arrives_before_its_count():
    model = holding(cluster_size=torch.tensor([2.0, 0]), embed_avg=torch.tensor([[6.0, 8, 0], [0, 0, 0]]))
    module, views = settled(model)
    turn(module, lambda: views["embed_avg"][1, 0].fill_(5))
    assert (model.embed_avg / model.cluster_size[:, None]).tolist() == [[3, 4, 0], [10, 0, 0]]


@pytest.mark.parametrize("apply", [nn.utils.spectral_norm, nn.utils.parametrizations.spectral_norm])
def test_the_final_model_has_a_spectral_norm_of_one(apply):
    torch.manual_seed(0)
    model = apply(nn.Linear(8, 8, bias=False))
    (name,) = averaged(model)
    module, views = settled(model)
    turn(module, views[name].normal_, final=True)
    assert torch.linalg.matrix_norm(model.eval()(torch.eye(8)), 2).item() == pytest.approx(1, abs=0.01)


@pytest.mark.parametrize(("rate", "warns"), [(1, True), (0.1, False)])
def test_a_queue_with_an_unusual_name_is_reported(caplog, rate, warns):
    torch.manual_seed(0)
    model = holding(recent=torch.randn(64, 16))
    module, _ = settled(model)
    for step in range(12):
        model.recent[step].lerp_(torch.randn(16), rate)
        turn(module)
    assert caplog.text.count('policies={"recent": "keep"}') == warns


@pytest.mark.parametrize("every", [1, 20])
@pytest.mark.parametrize(("offset", "warns"), [(1, True), (0, False)])
def test_batch_norm_with_skewed_data_is_reported(caplog, every, offset, warns):
    torch.manual_seed(0)
    model, other = nn.BatchNorm1d(8), nn.BatchNorm1d(8)
    module, views = settled(model)

    def mix():
        other.running_mean.copy_(views["running_mean"].lerp_(other.running_mean, 0.5))

    for step in range(300):
        model(torch.randn(8, 8) + offset)
        other(torch.randn(8, 8) - offset)
        turn(module, mix if step % every == 0 else lambda: None)
    assert caplog.text.count("use GroupNorm or LayerNorm") == warns
