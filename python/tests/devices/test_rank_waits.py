"""How often the ranks of a process group wait for the software device, and which device and stream they use."""

import os
import pathlib
import time
from functools import partial

import device
import numpy as np
import pytest
import starling
import torch
from agent import agent
from forked import pair
from mesh import PATIENCE
from rank_forks import at_ranks, everywhere
from starling import group
from starling._checks.watch import local
from starling._distributed.checks import combine
from starling._distributed.local import Holdings
from starling._summing.ranks import from_first, gather
from starling.group import COMPARED_STEPS
from starling.pytorch import Module
from states import Peer
from torch import distributed, nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import CPUOffloadPolicy, fully_shard
from torch.distributed.tensor import DTensor

pytestmark = pytest.mark.skipif(not device.AVAILABLE, reason=device.UNAVAILABLE)
if device.AVAILABLE:
    from device_group import NAME, Ordered, selection


def network(layout, layers=20):
    torch.manual_seed(0)
    model = nn.Sequential(*(nn.Linear(6, 6) for _ in range(layers))).to("gpu")
    if layout == "replicas":
        return model
    options = {"offload_policy": CPUOffloadPolicy(pin_memory=False)} if layout == "offloaded" else {}
    return fully_shard(model, mesh=init_device_mesh("gpu", (distributed.get_world_size(),)), **options)


def step(mesh, model, loss):
    """Return the waits of a step, in any thread."""
    for p in model.parameters():
        p.data.add_(0.001)
    loss = torch.tensor(loss).to("gpu")
    with device.counted() as waits:
        mesh.step(loss)
    return waits


@pytest.mark.parametrize("layout", ["replicas", "shards"])
def test_only_a_mix_waits_and_it_brings_the_mean_loss(tmp_path, layout):
    def talk(a):
        a.welcome()
        a.turn()
        for number in range(1, 11):
            losses.append(a.expect("step")[0].get("loss"))
            if number == 6:
                a.link.send("give")
                a.expect("given")
                a.tensor("3.bias")[...] = 7
            a.go("changed" if number == 6 else "go", number)
        a.expect("bye")

    def script(rank):
        model = network(layout)
        with starling.session(model, socket=at) as mesh:
            counts = [len(step(mesh, model, number + rank / 2)) for number in range(1, 11)]
        assert local(model[3].bias).cpu().tolist() == pytest.approx([7.004] * len(local(model[3].bias)))
        return counts

    losses = []
    with agent(tmp_path, talk) as at:
        counts = at_ranks(2, script, NAME)
    for own in counts:
        assert 1 <= own.pop(5) <= 2
        assert own == [int(number in COMPARED_STEPS) for number in range(1, 11) if number != 6]
    assert losses == [None] * 6 + [6.25] + [None] * 3


@pytest.mark.parametrize("layout", ["replicas", "shards"])
def test_spans_of_many_tensors_reach_all_ranks_with_two_waits(tmp_path, layout):
    spans = [{"tensor": 2 * i, "start": 3, "count": 30, "at": 120 * i} for i in range(20)]  # across both shards

    def talk(a):
        a.expect("attach")
        a.link.send("welcome", peer="p", bytes=2400, in_place=True)
        a.turn()
        a.expect("step")
        a.link.send("read", spans=spans, bytes=2400)
        doubled = 2 * np.frombuffer(a.expect("given")[1], np.float32)
        a.link.send("write", doubled.tobytes(), spans=spans, bytes=2400)
        a.expect("taken")
        a.go("changed", 1, spans=spans)
        a.turn("stop", 1)
        a.expect("bye")

    def script(_):
        model, want = network(layout), torch.stack([m.weight.detach().cpu() for m in network("replicas")]) + 0.001
        want.view(20, 36)[:, 3:33] *= 2
        with starling.session(model, parameters="sent", socket=at) as mesh:
            assert 1 <= len(step(mesh, model, 1.0)) <= 2
        weights = [m.weight.full_tensor() if layout == "shards" else m.weight for m in model]
        torch.testing.assert_close(torch.stack(weights).detach().cpu(), want)

    with agent(tmp_path, talk) as at:
        at_ranks(2, script, NAME)


@pytest.mark.parametrize("recipe", ["dpsgd", "trickle"])
def test_a_turn_of_a_real_agent_waits_twice_at_most(tmp_path, monkeypatch, recipe):
    def both(file):
        return everywhere(all(os.path.exists(f"../{name}/{file}") for name in "ab"), "gpu")

    def script(_):
        model = network("replicas" if os.getcwd().endswith("a") else "shards", 4)
        counts, deadline = [], time.monotonic() + PATIENCE
        with starling.session(model) as mesh:
            while not both("mixed"):
                assert time.monotonic() < deadline
                joined = both("joined")  # a donor also reads its whole model
                waits = step(mesh, model, 1.0)
                counts.append(len(waits) if joined and len(counts) + 1 not in COMPARED_STEPS else 0)
                if mesh.data.of == 2:
                    pathlib.Path("mixed" if sum(map(bool, counts)) > 3 else "joined").touch()
                time.sleep(0.01)
        return counts

    monkeypatch.setenv("STARLING_TRAIN__RECIPE", recipe)
    for ranks in pair(tmp_path, lambda: at_ranks(2, script, NAME)):
        assert all(max(counts) <= 2 for counts in ranks), ranks


@pytest.mark.parametrize("pinned", [True, False])
def test_a_replica_in_a_collective_receives_the_final_average(tmp_path, monkeypatch, pinned):
    def talk(a):
        a.welcome(result=str(tmp_path / "result"))
        a.turn()
        assert a.expect("step")[0]["last"]
        a.link.send("save")
        a.expect("state")
        a.tensor("0.weight")[...] = 7
        a.go("stop")
        a.expect("bye")

    def script(rank):
        model = network("replicas", 2)
        mesh = starling.session(model, socket=at)
        mesh.state.add(layer=model[1])  # state that is on the device
        device.backend.metal = not pinned
        if rank == 0:
            mesh.close()
        distributed.barrier()
        if not pinned:  # the copy had to wait for the barrier
            mesh.close()
        return model[0].weight.cpu().unique().tolist()

    monkeypatch.setattr(group, "CLOSE_TIMEOUT", 0.5)
    with agent(tmp_path, talk) as at:
        assert at_ranks(2, script, NAME) == [[7], [7]]


def test_objects_are_gathered_on_the_device_of_the_model():
    def script(_):
        gather, seen = distributed.all_gather_object, set()
        distributed.all_gather_object = lambda *arguments: (seen.add(selection.index), gather(*arguments))
        model, selection.index = network("replicas", 1), 3  # the script has not made the model's device current
        starling.session(model)
        return seen, selection.index

    assert at_ranks(2, script, NAME) == [({0}, 3)] * 2


def test_the_collectives_of_shared_steps_use_the_device_of_the_model():
    def script(_):
        model, seen, convert = network("replicas", 1), [], distributed.distributed_c10d._object_to_tensor
        selection.index = 3
        starling.session(model)
        distributed.distributed_c10d._object_to_tensor = lambda *given: seen.append(selection.index) or convert(*given)
        gather(from_first(int))
        return seen

    assert at_ranks(2, script, NAME) == [[0, 0], [0]]


def test_a_state_stays_in_the_tensors_on_the_device():
    def peer_with(value):
        model = network("replicas", 2)
        optimizer = torch.optim.Adam(model.parameters(), foreach=False)
        for p in model.parameters():
            p.grad = torch.full_like(p, value)
        if value:
            optimizer.step()
        return Peer(model, optimizer)

    def script(_):
        state = from_first(partial(bytes, peer_with(1).give()))
        fresh, trained = peer_with(0), peer_with(-2)
        before = [each["exp_avg"] for each in trained.optimizer.state.values()]
        for peer in fresh, trained:
            peer.take(state)
            moments = [each["exp_avg"] for each in peer.optimizer.state.values()]
            assert len(moments) == 4 and all(t.device.type == "gpu" and t.cpu().eq(0.1).all() for t in moments)
        return all(a is b for a, b in zip(before, moments))

    assert at_ranks(2, script, NAME) == [True] * 2


def test_the_thread_of_a_rank_uses_the_stream_of_the_script(tmp_path):
    def talk(a):
        a.welcome()
        a.turn("changed")
        a.expect("bye")

    def script(_):
        model, selection.stream, seen = network("replicas", 1), Ordered(), set()
        write = Holdings.write_all
        Holdings.write_all = lambda *arguments: (seen.add(selection.stream), write(*arguments))
        starling.session(model, socket=at).close()
        return seen == {selection.stream}

    with agent(tmp_path, talk) as at:
        assert at_ranks(2, script, NAME)[1]


@pytest.mark.parametrize(("layout", "kept", "through"), [("shards", "gpu", 0), ("offloaded", "cpu", 3)])
def test_a_saved_shard_goes_only_to_the_device_of_its_rank(layout, kept, through):
    def script(_):
        model, seen = network(layout, 1), set()
        selection.index = 3  # where the parameters do not tell, this is the rank's device
        combined = combine(Holdings(Module(model)))
        packed = combined.pack({"moment": 2 * model[0].weight.detach()})
        packed["shards"] = [(own.cpu(), *rest) for own, *rest in packed["shards"]]
        from_local = DTensor.from_local
        DTensor.from_local = lambda *given, **options: seen.add(selection.index) or from_local(*given, **options)
        selection.index = 5  # another thread has another current device
        moment = combined.unpack(packed)["moment"].to_local()
        return moment.device.type, seen, moment.cpu().equal(2 * model[0].weight.to_local().cpu())

    assert at_ranks(2, script, NAME) == [(kept, {through}, True)] * 2
