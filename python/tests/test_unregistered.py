"""State that a script has not registered continues after a restart, or the script is told that it does not."""

import copy
import shutil

import pytest
import starling
import torch
from mesh import SCRIPTS, Peer
from preload import python
from restarts import Restarts
from starling._agent import archive
from starling._agent.stream import Stream
from starling._session import generators
from torch import nn
from torch.optim import lr_scheduler
from torch.optim.swa_utils import AveragedModel


@pytest.fixture
def run(tmp_path, monkeypatch):
    monkeypatch.setattr(generators.log, "filters", [lambda record: record.module != "generators"])  # equal seeds
    return Restarts(tmp_path, monkeypatch)


def network():
    return nn.Sequential(nn.Linear(40, 40), nn.Tanh(), nn.Linear(40, 1))


def join():
    model = network()
    return model, starling.wrap(torch.optim.SGD(model.parameters(), 0.01, momentum=0.9), model)


def step(model, *optimizers):
    model.zero_grad()
    (model(torch.randn(8, 40)) - 1).square().mean().backward()
    for optimizer in optimizers:
        optimizer.step()


def follow(copies, model):
    for own, p in zip(copies, model.parameters()):
        own.data.lerp_(p.data, 0.1)


class Shadows:
    """The interface of torch_ema and of the EMAModel of diffusers."""

    def __init__(self, model):
        self.shadow_params, self.num_updates = [p.detach().clone() for p in model.parameters()], 0

    def update(self, model):
        follow(self.shadow_params, model)
        self.num_updates += 1


class Owner:
    """The layout of timm's ModelEma."""

    def __init__(self, model):
        self.ema = copy.deepcopy(model).requires_grad_(False)


class ModelEMA(Owner):
    """The layout of YOLO's average, whose decay grows with the number of updates."""

    def __init__(self, model):
        super().__init__(model)
        self.updates = 0

    def update(self, model):
        follow(self.ema.parameters(), model)
        self.updates += 1


# How to create an average of a model, how to update it, and how to read it.
AVERAGES = {
    "AveragedModel": (AveragedModel, AveragedModel.update_parameters, lambda a: a.state_dict()),
    "deepcopy": (copy.deepcopy, lambda a, m: follow(a.parameters(), m), lambda a: a.state_dict()),
    "one layer": (lambda m: copy.deepcopy(m[0]), lambda a, m: follow(a.parameters(), m), lambda a: a.state_dict()),
    "attribute": (Owner, lambda a, m: follow(a.ema.parameters(), m), lambda a: a.ema.state_dict()),
    "counted": (ModelEMA, ModelEMA.update, lambda a: [*a.ema.parameters(), torch.tensor(a.updates)]),
    "shadow_params": (Shadows, Shadows.update, lambda a: [*a.shadow_params, torch.tensor(a.num_updates)]),
    "dict": (lambda m: copy.deepcopy(m.state_dict()), lambda a, m: follow(a.values(), m), lambda a: a),
}


@pytest.mark.parametrize("kind", AVERAGES)
def test_an_average_continues(run, caplog, kind):
    create, update, read = AVERAGES[kind]

    def script(steps):
        model, optimizer = join()
        other, first = create(model), None
        for _ in range(steps):
            step(model, optimizer)
            first = first or copy.deepcopy(read(other))
            update(other, model)
        return first, read(other)

    with run.process():
        _, last = script(5)
    with run.process():
        first, _ = script(3)
    torch.testing.assert_close(first, last, rtol=0, atol=0)
    assert caplog.text == ""


@pytest.mark.parametrize("kind", AVERAGES)
def test_an_average_of_a_joining_peer_starts_from_the_runs_model(run, caplog, kind):
    create, update, read = AVERAGES[kind]
    model = network()
    other, reference, target = create(model), copy.deepcopy(model), copy.deepcopy(model[0])
    initial = model[0].weight.detach().clone()
    with run.process(weights=0.25):
        optimizer = starling.wrap(torch.optim.SGD(model.parameters(), 0), model)
        assert target.weight.unique().tolist() == [0.25]
        for _ in range(3):
            step(model, optimizer)
            update(other, model)
    tensors = read(other).values() if isinstance(read(other), dict) else read(other)
    assert {value for t in tensors if t.dim() for value in t.unique().tolist()} == {0.25}
    assert reference[0].weight.equal(initial) and caplog.text == ""


def test_a_restart_does_not_renew_a_slow_average(run):
    def script():
        torch.manual_seed(0)
        model = network()
        slow, first = copy.deepcopy(model), None
        optimizer = starling.wrap(torch.optim.SGD(model.parameters(), 0), model)
        for _ in range(3):
            step(model, optimizer)
            first = copy.deepcopy(slow.state_dict()) if first is None else first
            slow[0].weight.data.add_(0.001)
        return first["0.weight"], slow[0].weight

    with run.process():
        _, last = script()
    with run.process(weights=0.25):
        first, end = script()
    assert first.equal(last) and torch.allclose(end, last + 0.003, atol=1e-6)


def test_an_average_that_is_rebuilt_in_each_step_is_known_by_its_name(run):
    def script():
        torch.manual_seed(0)
        model, optimizer = join()
        ema, first = [p.detach().clone() for p in model.parameters()], None
        for _ in range(5):
            step(model, optimizer)
            first = first or ema
            ema = [own.lerp(p.detach(), 0.1) for own, p in zip(ema, model.parameters())]
        optimizer.mesh.close()
        return first, ema

    with run.process():
        _, last = script()
    with run.process():
        first, _ = script()
    torch.testing.assert_close(first, last, rtol=0, atol=0)


def test_a_loop_without_steps_gets_the_average_and_keeps_it(run):
    def script():
        model, optimizer = join()
        average = AveragedModel(model)
        for _ in starling.steps(4):
            step(model, optimizer)
            average.update_parameters(model)
        return int(average.n_averaged)

    for _ in range(3):
        with run.process():
            assert script() == 4


def test_registering_an_average_later_loses_nothing(run):
    def script(register):
        model, optimizer = join()
        average = AveragedModel(model)
        if register:
            optimizer.mesh.state.add(average=average)
        for _ in range(3):
            step(model, optimizer)
            average.update_parameters(model)
        return int(average.n_averaged)

    for i, register in enumerate([False, True, True]):
        with run.process():
            assert script(register) == 3 * (i + 1)
    assert len(run.state) < 3 * 4 * 1700  # momentum and one average


def test_an_ordinary_script_saves_no_more_and_gets_no_warning(run, caplog):
    def script():
        model, optimizer = join()
        teacher, live, sums = network(), list(model.parameters()), [torch.zeros_like(p) for p in model.parameters()]
        scheduler = lr_scheduler.SequentialLR(optimizer, parts := [lr_scheduler.StepLR(optimizer, 9)] * 2, [3])
        optimizer.mesh.state.add(scheduler=scheduler)
        for _ in range(20):
            step(model, optimizer)
            scheduler.step()
            best = copy.deepcopy(model), copy.deepcopy(model.state_dict())
            for total in sums:
                total += torch.randn_like(total)
        optimizer.mesh.close()
        return teacher, live, parts, best

    for _ in range(2):
        with run.process():
            script()
    assert len(run.state) < 2 * 4 * 1700 and caplog.text == ""


def test_what_cannot_be_restored_is_named_with_the_line_that_registers_it(run, caplog):
    def script(register):
        model, optimizer = join()
        critic = nn.Linear(3, 3)
        second = torch.optim.Adam(critic.parameters())
        plain = torch.optim.SGD(model[0].parameters(), 0.1)
        schedules = {"main": lr_scheduler.StepLR(optimizer, 2)}
        if register:
            optimizer.mesh.state.add(second=second, critic=critic, schedules_main=schedules["main"])
        for i in range(40):
            critic(torch.ones(3)).sum().backward()
            step(model, second, plain, optimizer)
            schedules["main"].step()
            if i == 20:
                late = AveragedModel(model)
                if register:
                    optimizer.mesh.state.add(late=late)

    with run.process():
        script(False)
    assert caplog.text == ""
    with run.process():
        script(False)
    assert [text.partition(": mesh.state.add")[2] for text in caplog.messages] == [
        "(second=second)",
        "(critic=critic)",
        "(schedules_main=schedules['main'])",
        "(late=late)",
    ]
    assert caplog.messages[0].startswith(
        "the weights resume at step 40, but the optimizer second starts anew: register it"
    )
    with run.process():
        script(True)
    caplog.clear()
    with run.process():
        script(True)
    assert caplog.text == ""


def test_a_plateau_continues_with_the_scripts_settings(run, caplog):
    def script(patience):
        model, optimizer = join()
        plateau = lr_scheduler.ReduceLROnPlateau(optimizer, patience=patience)
        for _ in range(3):
            step(model, optimizer)
            plateau.step(1.0)
        return optimizer.param_groups[0]["lr"]

    with run.process():
        assert script(9) == 0.01
    with run.process():
        assert script(4) == pytest.approx(0.001)
    assert caplog.text == ""


class IAccountant:
    """The part of Opacus's accountants that Starling uses."""

    __module__ = "opacus.accountants"

    def __init__(self, history=()):
        self.history = list(history)

    def step(self, noise):
        count = self.history.pop()[2] if self.history and self.history[-1][0] == noise else 0
        self.history.append((noise, 0.1, count + 1))


def train_privately(noise, own=()):
    model, optimizer = join()
    accountant = IAccountant(own)
    for _ in range(5):
        accountant.step(noise)
        step(model, optimizer)
    return accountant.history


def test_an_accountant_counts_every_step_in_the_weights(run, caplog):
    with run.process():
        train_privately(1.5)
    with run.process():
        assert train_privately(1.5) == [(1.5, 0.1, 10)]
    with run.process(saves=False):
        assert train_privately(1.5, own=[(1.5, 0.1, 10)]) == [(1.5, 0.1, 15)]
    assert caplog.text == ""
    with run.process():
        assert train_privately(2.0) == [(1.5, 0.1, 15), (2.0, 0.1, 5)]
    assert "the privacy accountant was not saved during the last 5 steps" in caplog.text


def test_the_state_of_an_earlier_release_resumes(run, caplog):
    def script():
        model, optimizer = join()
        accountant, target, teacher = IAccountant(), copy.deepcopy(model), network()
        for _ in range(4):
            accountant.step(1.5)
            step(model, optimizer)
            follow(target.parameters(), model)
        return accountant.history, teacher

    with run.process():
        script()
    entries = archive.decode(Stream.of(run.state))
    run.state = b"".join(archive.encode({key: entry for key, entry in entries.items() if "optimizer" in key}))
    with run.process():
        assert script()[0] == [(1.5, 0.1, 8)]
    assert len(caplog.messages) == 2 and "target starts anew: the checkpoint lacks it" in caplog.text


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("starling"), reason="the program starling is not on the PATH")
@pytest.mark.parametrize("recipe", ["dpsgd", "trickle"])
def test_an_average_outlasts_a_failure(recipe, tmp_path):
    peer = Peer(tmp_path / "a", *python("torch"), SCRIPTS / "averages.py", flags=("--recipe", recipe))
    try:
        peer.end()
    finally:
        peer.kill()
    assert peer.wait_for(r"averaged (\d+) models") == "60"
    assert peer.wait_for(r"models of (\d+)") == "60"
    assert "starts anew" not in peer.log.read_text()
