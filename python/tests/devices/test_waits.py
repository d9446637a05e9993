"""How often the package waits for a device, with an agent that the tests play."""

from contextlib import contextmanager, nullcontext

import device
import lightning
import peft
import pytest
import starling
import starling.huggingface
import starling.lightning
import torch
import transformers
from agent import agent
from torch import nn

pytestmark = pytest.mark.skipif(not device.AVAILABLE, reason=device.UNAVAILABLE)


class Run:
    """Mixes the whole model after the given steps, and records the script's messages."""

    def __init__(self, mixes, asynchronous):
        self.mixes, self.asynchronous, self.messages = mixes, asynchronous, []

    def talk(self, a):
        self.attach = a.welcome(asynchronous=self.asynchronous)
        a.turn()
        turns = 0
        while self.read(a) != "bye":
            if (turns := turns + 1) in self.mixes:
                a.link.send("give")
                assert self.read(a) == "given"
            a.go("changed" if turns in self.mixes else "go", turns)

    def read(self, a):
        self.messages.append(a.link.read()[0])
        return self.read(a) if self.messages[-1]["kind"] == "log" else self.messages[-1]["kind"]

    def values(self, field):
        return [(body["kind"], body[field]) for body in self.messages if field in body]

    def steps(self):
        return sum(steps for _, steps in self.values("steps"))


@pytest.fixture
def join(tmp_path, monkeypatch):
    @contextmanager
    def join(*mixes, asynchronous=True):
        run = Run(mixes, asynchronous)
        with agent(tmp_path, run.talk) as at:
            monkeypatch.setenv("STARLING_SOCKET", at)
            try:
                yield run
            finally:
                starling.Mesh.current.close()

    monkeypatch.setattr(starling.Mesh, "current", None)
    monkeypatch.chdir(tmp_path)
    return join


def counts(steps, step):
    """Return the waits of each step that has any."""
    found = {}
    for i in range(1, steps + 1):
        with device.counted() as waits:
            step(i)
        found[i] = len(waits)
    return {i: count for i, count in found.items() if count}


@pytest.mark.parametrize(("rules", "want"), [(nullcontext, 1), (device.metal, 2)])
def test_a_mix_of_448_tensors(join, rules, want):
    model = nn.ParameterList(torch.rand(8, 3) for _ in range(448)).to("gpu")
    with rules(), join(2, 3, 5) as run:
        mesh = starling.session(model)
        assert counts(6, lambda _: mesh.step()) == {2: want, 3: want, 5: want}
    assert run.attach["asynchronous"]


class Fused(torch.optim.Adam):
    """Has the attribute in which a gradient scaler tells a fused optimizer of an overflow."""

    __module__ = torch.optim.Adam.__module__

    def step(self):
        self.found_inf = None
        super().step()
        self.found_inf = self.overflow


def test_a_training_loop_waits_only_in_its_mixes(join):
    model = nn.Sequential(nn.Linear(4, 32), nn.BatchNorm1d(32), nn.Dropout(), nn.Linear(32, 1)).to("gpu")
    adam = Fused(model.parameters(), torch.tensor(0.01).to("gpu"), foreach=False)
    mixes = range(10, 111, 10)

    def step(i):
        adam.zero_grad()
        (loss := model(torch.randn(8, 4, device="gpu")).square().mean()).backward()
        adam.mesh.log(loss=loss * 0 + i, accuracy=loss * 0 - i)
        adam.overflow = loss.detach() * 0 + (i in (1, 2, 25))
        adam.step()

    with join(*mixes) as run:
        starling.wrap(adam, model)
        assert counts(112, step) == dict.fromkeys(mixes, 1)
    assert run.values("loss") == [("given", i) for i in mixes]
    assert run.values("values") == [("log", {"accuracy": -i}) for i in (*mixes, 112)]
    assert run.steps() == 112 - 3
    assert len(run.values("batches")) == 3  # the windows after steps 1, 16 and 64


@pytest.mark.parametrize("moved_after", [3, 95, 100])
def test_the_checks_of_buffers_follow_a_model_to_the_host(join, moved_after):
    model = nn.Sequential(nn.Linear(4, 8), nn.BatchNorm1d(8))
    model.register_buffer("recent", torch.ones(2, 2))
    model.to("gpu")
    with join(2, 50, 98, 101) as run:  # too few mixes to end a window of the check for BatchNorm
        mesh = starling.session(model)
        for i in range(1, 101):
            model(torch.randn(8, 4, device=model.recent.device))
            model.recent.fill_(2 * (-1) ** i)
            mesh.step()
            if i == moved_after:
                model.cpu()
        mesh.push(steps=0)
        assert mesh.pull()
    assert run.steps() == 100


def test_lora_on_a_language_model(join):
    sizes = {"hidden_size": 16, "intermediate_size": 16, "num_hidden_layers": 1, "num_attention_heads": 2}
    base = transformers.LlamaForCausalLM(transformers.LlamaConfig(vocab_size=16, **sizes))
    model = peft.get_peft_model(base, peft.LoraConfig(target_modules="all-linear")).to("gpu")
    optimizer = torch.optim.AdamW([p for p in model.parameters() if p.requires_grad], foreach=False)

    def step(_):
        tokens = torch.randint(16, (2, 4), device="gpu")
        model(tokens, labels=tokens).loss.backward()
        optimizer.step()

    with join(3, 6):
        starling.wrap(optimizer, model)
        assert counts(9, step) == {3: 1, 6: 1}


def test_a_released_agent_gets_the_loss_with_the_next_step(join):
    with join(2, asynchronous=False) as run:
        mesh = starling.session(nn.Linear(2, 2).to("gpu"))
        assert counts(4, lambda i: mesh.step(torch.full((), i, device="gpu"))) == {2: 1}
    assert run.values("loss") == [("step", 2)]


def test_a_captured_step_is_refused(join, monkeypatch):
    model = nn.Linear(2, 2).to("gpu")
    with join():
        optimizer = starling.wrap(torch.optim.SGD(model.parameters(), 0.1), model)
        monkeypatch.setattr(device.backend, "capturing", True)
        with pytest.raises(starling.Refused, match=r"CUDA graph.* call mesh.step\(\) after each replay"):
            optimizer.step()


class Regression(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layers = nn.Sequential(*(nn.Linear(4, 4) for _ in range(8)))

    def forward(self, x):
        return {"loss": self.layers(x).square().mean()}


class Scaler:
    """Halves its scale in the second step."""

    def __init__(self):
        self.scales = iter([8, 8, *[4] * 100])

    def scale(self, t):
        return t * next(self.scales)


def test_the_callback_for_the_trainer(join, tmp_path):
    class Arguments(transformers.TrainingArguments):
        @property
        def device(self):
            return super().device and torch.device("gpu", 0)

    class Overflowing(transformers.TrainerCallback):
        def on_train_begin(self, args, state, control, optimizer, **_):
            optimizer.scaler = Scaler()

        def on_pre_optimizer_step(self, args, state, control, optimizer, **_):
            optimizer.scaler = None  # as for a fused optimizer, accelerate learns of no overflow

    class Counting(starling.huggingface.MeshCallback):
        def on_step_end(self, args, state, control, **given):
            with device.counted() as waits:
                super().on_step_end(args, state, control, **given)
            found.append(len(waits))

    options = {"report_to": [], "use_cpu": True, "disable_tqdm": True, "save_strategy": "no", "optim": "sgd"}
    found, arguments = [], Arguments(str(tmp_path), max_steps=7, **options)
    with join(3, 6) as run:
        rows, callbacks = [{"x": torch.rand(4)}] * 64, [Overflowing(), Counting()]
        trainer = transformers.Trainer(Regression(), arguments, train_dataset=rows, callbacks=callbacks)
        trainer.accelerator.device_placement = False
        trainer.train()
    assert found[:6] == [0, 0, 1, 0, 0, 1]
    assert [kind for kind, _ in run.values("loss")] == ["given", "given"]
    assert run.steps() == 6


def test_the_callback_for_lightning(join):
    class Module(Regression):
        def training_step(self, batch):
            self.log("error", loss := self(batch)["loss"])
            return loss

        def configure_optimizers(self):
            return torch.optim.SGD(self.parameters(), 0.1)

    class Counting(starling.lightning.MeshCallback):
        def on_train_batch_end(self, *arguments):
            with device.counted() as waits:
                super().on_train_batch_end(*arguments)
            found.append(len(waits))

    class Accelerator(lightning.pytorch.accelerators.CPUAccelerator):
        def setup_device(self, device):
            pass

    found, strategy = [], lightning.pytorch.strategies.SingleDeviceStrategy("gpu:0", Accelerator())
    options = {"logger": False, "enable_checkpointing": False, "enable_progress_bar": False, "log_every_n_steps": 1}
    with join(3, 6) as run:
        trainer = lightning.Trainer(strategy=strategy, max_steps=7, callbacks=[Counting()], **options)
        trainer.precision_plugin.scaler = Scaler()
        trainer.fit(Module(), torch.utils.data.DataLoader(torch.rand(64, 4)))
    assert found[:6] == [0, 0, 1, 0, 0, 1]
    assert [kind for kind, _ in run.values("loss")] == ["given", "given"]
    assert run.steps() == 6 and "error" in run.values("values")[0][1]
