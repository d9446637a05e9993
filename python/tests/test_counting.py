"""A loop that counts by itself takes all its steps."""

import runpy
import textwrap

import pytest
import starling
from clocked import clocked
from test_loops import parts, update
from torch.utils.data import DataLoader

SCRIPT = """
class Meter:
    sum = count = 0
    def add(self, value):
        self.sum += value
        self.count += 1
        self.mean = self.sum / self.count

class Agent:
    steps = 0
    def learn(self):
        self.steps += 1
        if self.steps % 10 == 0:
            use("target")

def use(*values): pass
def bar(items): yield from items

meter, agent, losses = Meter(), Agent(), []
n = total = 0
epsilon = 1.0
for epoch in starling.epochs(2, loader, skip=skip):
    for {head}:
        loss = train()
{body}
    {after}
"""
PLAIN, INDEXED = "x in loader", "i, x in enumerate(loader)"


def run_loop(tmp_path, monkeypatch, case, skip=None, peers=4):
    head, body, after = case
    (tmp_path / "train.py").write_text(SCRIPT.format(head=head, body=textwrap.indent(body, " " * 8), after=after))
    with clocked(tmp_path, monkeypatch, advance=4) as run:
        run.peers = peers
        model, optimizer = parts()
        names = {"starling": starling, "loader": DataLoader(range(20)), "skip": skip, "optimizer": optimizer}
        names["weights"] = {"w": model.weight.data.clone()}
        runpy.run_path(str(tmp_path / "train.py"), {**names, "train": lambda: update(model, optimizer)})
    return run.steps


@pytest.mark.parametrize(
    ("case", "named"),
    [
        ((PLAIN, "n += 1\nuse(n)", ""), "`n` (train.py:25)"),
        (("x in bar(loader)", "n = n + len(x)\nif n > 1000: break", ""), "`n`"),
        ((PLAIN, "n += 1", "use(n)"), "`n`"),
        ((PLAIN, "n += 1\nuse(0.1 / n)", ""), "`n`"),
        ((PLAIN, "if loss:\n    optimizer.zero_grad()\n    n += 1\nuse(n)", ""), "`n`"),
        ((PLAIN, "epsilon = max(0.1, epsilon * 0.99)\nuse(epsilon)", ""), "`epsilon`"),
        ((PLAIN, "agent.learn()", ""), "`self.steps` (train.py:12)"),
        ((INDEXED, "if i + 1 == len(loader): use()", ""), "`i`"),
        ((INDEXED, "if i % 5 == 0:\n    print(i)\n    use()", ""), "`i`"),
        ((INDEXED, "if i % 5 == 0: print(use())", ""), "`i`"),
        ((PLAIN, "total += loss", "print(total / len(loader))"), "`total` by `len(loader)`"),
        ((PLAIN, "total += loss * len(x)", "total /= len(loader.dataset)"), "`total`"),
        ((PLAIN, "total += loss / len(loader)", ""), "`total`"),
        ((PLAIN, "losses.append(loss)", "use(sum(losses) / len(loader))"), "`losses`"),
        (("i, x in starling.enumerate(loader)", "total += loss\nprint(total / (i + 1))", ""), "`total`"),
    ],
)
def test_a_loop_that_depends_on_its_count_takes_all_steps(tmp_path, monkeypatch, case, named):
    steps = run_loop(tmp_path, monkeypatch, case)
    assert len(steps) == 40 and "total" not in steps[-1]
    assert named in steps[-1]["limit"]["why"]


@pytest.mark.parametrize(
    "case",
    [
        (PLAIN, "n += 1", "print(n)"),
        (PLAIN, "n += len(x)\ntotal += loss", "use(total / max(n, 1))"),
        (PLAIN, "weights['w'] -= 0.5\nuse(weights['w'])", ""),
        (PLAIN, "meter.add(loss)", "use(meter.mean)"),
        (PLAIN, "losses.append(loss)", "use(sum(losses) / len(losses))"),
        (PLAIN, "x = x / 255\nuse(x / len(x))\nloss += 1\nuse(loss / 2)", ""),
        (PLAIN, "total = 0.9 * total + 0.1 * loss\nuse(total)", ""),
        (PLAIN, "if loss > 9: n += 1\nif n > 3: break", ""),
        (INDEXED, "total += loss\nuse(total / (i + 1))", "for i in range(2): use(i)"),
        (INDEXED, "if i % 5 == 0:\n    done = i * len(x)\n    print(done / len(loader))\n    if skip: break", ""),
        (INDEXED, "if i == 0: use(x)", ""),
        (INDEXED, "if (i + 1) % 2 == 0: optimizer.zero_grad()", ""),
        ("i, x in starling.enumerate(loader)", "use(epoch * len(loader) + i)", ""),
    ],
)
def test_a_harmless_count_keeps_the_gain(tmp_path, monkeypatch, case):
    steps = run_loop(tmp_path, monkeypatch, case)
    assert len(steps) == 11 and "limit" not in steps[-1]


@pytest.mark.parametrize(("skip", "body", "steps"), [(True, "n += 1\nuse(n)", 11), (False, "", 40)])
def test_the_script_can_decide(tmp_path, monkeypatch, skip, body, steps):
    assert len(run_loop(tmp_path, monkeypatch, (PLAIN, body, ""), skip)) == steps


def test_a_lone_peer_keeps_its_total(tmp_path, monkeypatch):
    assert run_loop(tmp_path, monkeypatch, (PLAIN, "n += 1\nuse(n)", ""), peers=1)[-1]["total"] == 40


def test_the_indexes_of_the_run_reach_the_end_of_each_epoch(tmp_path, monkeypatch):
    loader, ends, periodic = DataLoader(range(50)), [], []
    with clocked(tmp_path, monkeypatch, advance=3.3):
        model, optimizer = parts()
        for epoch in starling.epochs(4, loader):
            for i, _ in starling.enumerate(loader):
                update(model, optimizer)
                ends.append(i + 1 == len(loader))
                periodic.append((epoch * len(loader) + i + 1) % 20 == 0)
    assert (sum(ends), sum(periodic)) == (4, 10) and len(ends) < 70


def test_an_optimizer_behind_a_test_of_the_step_gets_no_gain(tmp_path, monkeypatch):
    with clocked(tmp_path, monkeypatch) as run:
        model, critic = parts("session")
        generator = type(critic)(model.parameters(), 0.1)
        for step in starling.steps(12):
            if step % 5 == 0:
                generator.step()
            update(model, critic)
    assert run.steps[-1]["limit"]["gain"] == 1
