"""The master weights of real DeepSpeed follow mixes, joining and restarts. It runs on the CPU and compiles nothing."""

import os
import pathlib
import sys
import time
from functools import partial

os.environ["DS_ACCELERATOR"] = "cpu"

import deepspeed
import pytest
import starling
import torch
from accelerate import DistributedType, PartialState
from agent import agent
from forked import Host
from mesh import PATIENCE
from rank_forks import at_ranks, everywhere
from starling._averaging import masters
from starling.huggingface import MeshCallback
from states import Peer
from test_huggingface import QUIET, ROWS, Model
from torch import nn
from transformers import Trainer, TrainerCallback, TrainingArguments

RATE = 1 / 64
CLASSES = {  # that DeepSpeed chooses for the options
    "zero1": "DeepSpeedZeroOptimizer",
    "zero2": "DeepSpeedZeroOptimizer",
    "wide": "BF16_Optimizer",
    "unfused": "FP16_UnfusedOptimizer",
    "fused": "FP16_Optimizer",
}


@pytest.fixture(autouse=True)
def without_extensions(monkeypatch):
    monkeypatch.setattr(sys.modules["deepspeed.comm.torch"], "build_shm_op", lambda: None)
    monkeypatch.setattr(type(deepspeed.get_accelerator()), "is_fp16_supported", lambda _: True)
    monkeypatch.setenv("TORCHDYNAMO_DISABLE", "1")
    # Without a GPU, accelerate would take each of DeepSpeed's ranks for the only one.
    monkeypatch.setattr(PartialState, "_prepare_backend", lambda *_: ("gloo", DistributedType.MULTI_CPU))


def config_of(options):
    stage = {"zero1": 1, "zero2": 2, "wide": 1, "zero3": 3}.get(options[0], 0)
    zero = {"stage": stage, "reduce_bucket_size": 1000, "round_robin_gradients": "reordered" in options}
    if "offload" in options:
        zero["offload_optimizer"] = {"device": "cpu", "pin_memory": False}
    scale = {"initial_scale_power": 2, "loss_scale_window": 3} if "dynamic" in options else {"loss_scale": 1}
    return {
        "train_micro_batch_size_per_gpu": 1,
        "zero_optimization": zero,
        "zero_allow_untested_optimizer": True,
        "zero_force_ds_cpu_optimizer": False,
        "gradient_clipping": 0.0,
        "bf16": {"enabled": "bf16" in options},
        "fp16": {"enabled": "fp16" in options, **scale},
        "data_types": {"grad_accum_dtype": "fp32" if "wide" in options else None},
    }


def network(seed=0):
    torch.manual_seed(seed)
    return nn.Sequential(nn.Linear(41, 40), nn.Linear(40, 3))


def engine_of(options, model, kind=torch.optim.SGD, rate=RATE):
    """options are words: a key of CLASSES, and any of bf16, fp16, dynamic, groups, offload and reordered."""
    options = options.split()
    groups = [{"params": [m.weight for m in model]}, {"params": [m.bias for m in model]}]  # as in the Trainer
    optimizer = kind(groups if "groups" in options else model.parameters(), rate)
    if "fused" in options:  # FusedAdam needs a compiler
        sys.modules["deepspeed.runtime.engine"].FusedAdam = kind
    engine = deepspeed.initialize(model=model, optimizer=optimizer, config=config_of(options))[0]
    assert type(engine.optimizer).__name__ == CLASSES.get(options[0], "DeepSpeedZeroOptimizer_Stage3")
    return engine


def values(model):
    return torch.cat([p.detach().flatten().float() for p in model.parameters()])


def move(engine, sign):
    """Take a step in which every gradient is -sign."""
    output = engine(torch.ones(1, 41, dtype=engine.module[0].weight.dtype))
    engine.backward(0 * output.sum() - sign * sum(p.float().sum() for p in engine.parameters()))
    engine.step()


def pull_apart(options, peer):
    """Pull all weights to this peer's side, and check that each step begins with the weights that the mesh has left."""
    model = network(seed=peer)
    engine, own = engine_of(options, model), values(model)
    mixed, deadline = 0.0, time.monotonic() + PATIENCE
    with starling.session(model) as mesh:
        mesh.state.add(optimizer=engine.optimizer)
        joined = (values(model) - own).abs().mean()
        while not everywhere(all(os.path.exists(f"../{name}/mixed") for name in "ab")):
            assert time.monotonic() < deadline
            before = values(model)
            sign = 2 if before.mean() < 0.5 - peer else -2
            move(engine, sign)
            torch.testing.assert_close(values(model), before + sign * RATE, rtol=0.01, atol=0.004)
            before = values(model)
            mesh.step()
            mixed += (values(model) - before).abs().mean() * (mesh.data.of == 2)
            pathlib.Path("mixed" if mixed > 0.1 else "stepped").touch()
            time.sleep(0.005)
    return float(joined), values(model)


@pytest.mark.parametrize(
    ("recipe", "first", "second"),
    [
        ("dpsgd", (2, "zero2 groups reordered"), (1, "zero1")),
        ("dpsgd", (1, "fused fp16 groups"), (2, "zero1 fp16 groups")),
        ("trickle", (2, "wide bf16 groups"), (2, "zero2 bf16 offload")),
        ("trickle", (1, "zero2 bf16 groups"), (1, "unfused bf16 groups")),
    ],
)
@pytest.mark.long
def test_steps_keep_the_mixes_and_the_model_of_the_run(tmp_path, monkeypatch, recipe, first, second):
    monkeypatch.setenv("STARLING_TRAIN__RECIPE", recipe)
    a, b = Host(tmp_path / "a"), Host(tmp_path / "b")
    a.start(lambda: at_ranks(first[0], lambda _: pull_apart(first[1], 0)))
    try:
        while not (a.folder / "stepped").exists():
            assert a._fork.is_alive()
            time.sleep(0.01)
        b.start(lambda: at_ranks(second[0], lambda _: pull_apart(second[1], 1)), beside=a)
        try:
            results = [a.result(), b.result()]
        finally:
            b.kill()
    finally:
        a.kill()
    assert all(joined > 0.05 for joined, _ in results[1])
    assert all(final.equal(ranks[0][1]) for ranks in results for _, final in ranks)


def train(options, steps, rank):
    model = network()
    engine = engine_of(options, model, torch.optim.Adam, 1e-4)  # such updates are mostly rounded away
    with starling.session(model) as mesh:
        mesh.state.add(optimizer=engine.optimizer)
        for step in range(mesh.steps, steps):
            x = torch.randn(4, 41, generator=torch.Generator().manual_seed(10 * step + rank))
            engine.backward(engine(x.to(model[0].weight.dtype)).float().square().mean())
            engine.step()
            mesh.step()
    trained = [p.detach() for group in engine.optimizer.param_groups for p in group["params"]]
    return values(model), trained, float(getattr(engine.optimizer, "cur_scale", 1))


@pytest.mark.parametrize(
    ("recipe", "ranks", "options"),
    [("trickle", 2, "zero2 fp16 dynamic groups"), ("dpsgd", 2, "wide bf16"), ("dpsgd", 1, "unfused fp16 dynamic")],
)
def test_a_restart_continues_exactly(tmp_path, monkeypatch, recipe, ranks, options):
    monkeypatch.setenv("STARLING_TRAIN__RECIPE", recipe)
    host = Host(tmp_path / "a")
    host.run(lambda: at_ranks(ranks, lambda rank: train(options, 4, rank)))
    resumed = host.run(lambda: at_ranks(ranks, lambda rank: train(options, 8, rank)))
    torch.testing.assert_close(resumed, at_ranks(ranks, lambda rank: train(options, 8, rank)), rtol=0, atol=0)


def test_another_number_of_ranks_resumes_the_weights(tmp_path, caplog):
    def resume(rank):
        final, masters, _ = train("zero2 bf16", 4, rank)
        return final, masters[0][: len(final)], caplog.text

    host = Host(tmp_path / "a")
    (saved, *_), _ = host.run(lambda: at_ranks(2, lambda rank: train("zero2 bf16", 4, rank)))
    [(final, master, said)] = host.run(lambda: at_ranks(1, resume))
    assert final.equal(saved) and master.equal(saved)
    assert "starts anew: it was divided among 2 ranks" in said


def test_a_mix_keeps_the_updates_that_rounding_hides():
    master = torch.tensor([1 + 2**-10, 1 + 2**-10, 1 + 2**-10, float("nan")])
    parameter = torch.tensor([1, 1.5, 2**-6, 3], dtype=torch.bfloat16)
    for _ in range(2):
        masters._follow(parameter, master)
        assert master.tolist() == [1 + 2**-10, 1.5 + 2**-10, 2**-6, 3]


def trainer_of(callbacks, ranks, **options):
    torch.manual_seed(0)
    config = {**config_of(["zero2"]), "train_micro_batch_size_per_gpu": "auto", "gradient_clipping": "auto"}
    options = {"max_steps": 6, "learning_rate": 0.01, "optim": "adamw_torch", **QUIET, **options}
    arguments = TrainingArguments("out", **{**options, "use_cpu": False}, deepspeed=config)
    trainer = Trainer(Model(), arguments, train_dataset=ROWS, callbacks=[MeshCallback(), *callbacks])
    assert trainer.is_deepspeed_enabled and arguments.world_size == ranks
    return trainer


class Record(TrainerCallback):
    def __init__(self):
        self.seen = []

    def on_step_end(self, args, state, control, model, **given):
        self.seen.append(values(model))


def shift(a):
    """Add 10 to all weights when the script joins, and after each step."""
    a.welcome()
    while (kind := a.link.read()[0]["kind"]) == "step":
        a.link.send("give")
        a.expect("given")
        for tensor in a.tensors:
            a.tensor(tensor["name"])[...] += 10
        a.go("changed")
    assert kind == "bye"


@pytest.mark.parametrize("ranks", [1, 2])
def test_the_trainer_keeps_mixes(tmp_path, monkeypatch, ranks):
    def script(_):
        record = Record()
        trainer_of([record], ranks).train()
        return record.seen

    monkeypatch.chdir(tmp_path)
    with agent(tmp_path, shift) as at:
        monkeypatch.setenv("STARLING_SOCKET", at)
        results = at_ranks(ranks, script)
    for seen in results:
        assert [round(float(each.mean()) / 10) for each in seen] == [2, 3, 4, 5, 6, 7]


def test_the_trainer_resumes_its_own_checkpoint(tmp_path):
    def script(resume):
        trainer = trainer_of([], 2, save_steps=3)
        trainer.train(resume)
        return values(trainer.model)

    host = Host(tmp_path / "a")
    first = host.run(lambda: at_ranks(2, lambda _: script(None)))
    again = host.run(lambda: at_ranks(2, lambda _: script("out/checkpoint-3")))  # older than the agent's
    torch.testing.assert_close(again, first)


def test_an_engine_has_the_names_of_its_model_and_gets_the_gain(tmp_path):
    def talk(a):
        assert a.welcome(clocked=True)["tensors"][0]["name"] == "0.weight"
        position = 0
        while a.link.read()[0]["kind"] == "step":
            a.go(step=position, clock=position, advance=1, gain=2)
            position += 1

    def script(_):
        engine = engine_of("zero2 groups", network())
        before = values(engine)
        with starling.session(engine, socket=at) as mesh:
            mesh.state.add(optimizer=engine.optimizer)
            for _ in starling.steps(4):
                move(engine, 1)
                mesh.step()
        return values(engine) - before

    with agent(tmp_path, talk) as at:
        [moved] = at_ranks(1, script)
    torch.testing.assert_close(moved, torch.full_like(moved, 8 * RATE))


def test_masters_take_the_model_of_an_agent_that_is_back(tmp_path, monkeypatch):
    def leave(a):
        a.welcome()
        a.turn()

    def come_back(a):
        a.welcome()
        a.expect("step")
        a.tensor("1.bias")[:] = 7
        a.go("changed")
        while a.link.read()[0]["kind"] == "step":
            a.go()

    def script(_):
        model = network()
        engine = engine_of("zero2", model)
        with starling.session(model, socket=at) as mesh:
            mesh.state.add(optimizer=engine.optimizer)
            for _ in range(4):
                move(engine, 0)
                mesh.step()
        return model[1].bias.tolist()

    monkeypatch.setattr(sys.modules["starling.mesh"], "PAUSE", 0)
    with agent(tmp_path, leave, come_back) as at:
        assert at_ranks(1, script) == [[7, 7, 7]]


def refusal(case):
    model = network()
    if case == "experts":
        model.append(deepspeed.moe.layer.MoE(3, nn.Linear(3, 3), num_experts=2, ep_size=2))
    elif case == "wrapped before":
        optimizer = starling.wrap(torch.optim.SGD(model.parameters(), RATE), model)
        move(deepspeed.initialize(model=model, optimizer=optimizer, config=config_of(["zero2"]))[0], 1)
    elif case != "joined before":
        engine = engine_of("zero3" if case == "zero3" else "zero2", model)
    with starling.session(model) as mesh:
        if case == "joined before":
            engine = engine_of("zero2", model)
        if case == "zenflow":  # which needs a compiler
            engine.optimizer.__class__ = deepspeed.runtime.zenflow.zenflow_stage_1_and_2.ZenFlowZeroOptimizerSequential
        if case != "unregistered":
            mesh.state.add(optimizer=engine.optimizer)
        mesh.step()


@pytest.mark.parametrize(
    ("case", "message"),
    [
        ("zero3", "ZeRO-3 partitions.*stage 0, 1 or 2"),
        ("experts", "expert parallelism.*stage 0, 1 or 2"),
        ("zenflow", "would undo averaging.*without zenflow"),
        ("unregistered", r"would undo averaging.*mesh\.state\.add"),
        ("joined before", r"would undo averaging: after deepspeed\.initialize"),
        ("wrapped before", r"would undo averaging: after deepspeed\.initialize"),
    ],
)
def test_what_cannot_follow_is_refused(tmp_path, monkeypatch, case, message):
    def script(_):
        with pytest.raises(starling.Refused, match=message):
            refusal(case)

    def talk(a):
        a.welcome()
        a.turn()
        a.expect("bye")

    with agent(tmp_path, *([] if case in ("zero3", "experts") else [talk])) as at:
        monkeypatch.setenv("STARLING_SOCKET", at)
        at_ranks(1, script)


@pytest.mark.parametrize(
    ("options", "ranks"), [("zero2 bf16", (2, 2)), ("zero1 bf16 groups", (2, 3)), ("fused fp16", (1, 2))]
)
def test_a_state_passes_between_groups_of_any_size(options, ranks):
    def script(seed, state, _):
        engine = engine_of(options, network(seed), torch.optim.Adam)
        for sign in (1, 3, -1)[: 3 - 3 * seed]:
            move(engine, sign)
        peer = Peer(engine.module, engine.optimizer)
        if state:
            peer.take(state)
        given = peer.give()
        move(engine, 2)
        return given, values(engine.module)

    (state, expected), *_ = at_ranks(ranks[0], partial(script, 0, None))
    for _, weights in at_ranks(ranks[1], partial(script, 1, state)):
        assert weights.equal(expected)
