"""Plain loops without edits. The first argument names one, and the others are words that vary it.

result.json records the weights, the losses, and the rows that the first layer has computed with a gradient.
"""

import contextlib
import json
import os
import random
import signal
import sys
import time

import torch
from torch import nn
from torch.nn import functional
from torch.utils.checkpoint import checkpoint

NAME, *WORDS = sys.argv[1:]
STEPS = 400 if "longest" in WORDS else 60 if "long" in WORDS else 16
PEER = os.getcwd().partition("peer-")[2][:1]
ROWS, WIDTH, CLASSES = 12, 8, 5
VOCABULARY = 3000
torch.manual_seed(0)
random.seed(0)
collected = []


def pace(layer, inputs):
    if getattr(layer, "is_first", False) and torch.is_grad_enabled():
        pace.rows += len(inputs[0])
        if PEER and "paced" in WORDS:
            time.sleep(0.002 * int(PEER) * len(inputs[0]))


def network(inputs=WIDTH, outputs=CLASSES, *middle):
    layers = nn.Sequential(nn.Linear(inputs, 16), *middle, nn.Tanh(), nn.Linear(16, outputs))
    layers[0].is_first = True
    return layers


def batch(rows=ROWS):
    return torch.randn(rows, WIDTH), torch.randint(CLASSES, (rows,))


def train(model, loss_of, *others, accumulation=1):
    optimizer = torch.optim.SGD([*model.parameters(), *others], 0.1, momentum=0.5)
    for step in range(STEPS * accumulation):
        if "dies" in WORDS and PEER == "2" and step == STEPS * accumulation // 2:
            os.kill(os.getpid(), signal.SIGKILL)
        assert "fails" not in WORDS or step < STEPS // 2
        loss = loss_of(step)
        loss.backward()
        if (step + 1) % accumulation == 0:
            nn.utils.clip_grad_norm_(model.parameters(), 2)
            optimizer.step()
            optimizer.zero_grad()
        result["losses"].append(loss.item())
    return model


def classify(model, *others, rows=lambda _: ROWS, accumulation=1):
    weights = torch.arange(1.0, CLASSES + 1)

    def loss_of(step):
        x, y = batch(rows(step))
        return functional.cross_entropy(model(x), y, weights)

    return train(model, loss_of, *others, accumulation=accumulation)


class Module(nn.Module):
    """A network with a function in place of its forward method."""

    def __init__(self, function, net=None):
        super().__init__()
        self.net = net or network()
        self.function = function

    def forward(self, *args, **options):
        return self.function(self, *args, **options)


def classes():
    return classify(network())


def accumulation():
    return classify(network(), accumulation=3)


def changing_rows():
    return classify(network(), rows=lambda step: [12, 7, 1, 30, 2][step % 5])


def file_names():
    """Each row has a text, which a DataLoader has collated, and which the model uses."""
    model = Module(lambda self, x, names: self.net(x) * torch.tensor([[len(name) / 8] for name in names]))
    samples = [(torch.randn(WIDTH), f"{number}.png") for number in range(STEPS * ROWS)]
    batches = iter(torch.utils.data.DataLoader(samples, ROWS))
    return train(model, lambda _: model(*next(batches)).square().mean())


def lazy():
    return classify(network(WIDTH, CLASSES, nn.LazyLinear(16)))


def dropout():
    return classify(network(WIDTH, CLASSES, nn.Dropout(0.3)))


def equal_rows():
    model = network(WIDTH, CLASSES, nn.Dropout(0 if "without-dropout" in WORDS else 0.5))

    def loss_of(_):
        output = model(torch.ones(ROWS, WIDTH))
        result["halves"] = [half.tolist() for half in output.chunk(2)]
        result["next"] = torch.rand(()).item()
        return output.square().mean()

    return train(model, loss_of)


def batchnorm():
    return classify(network(WIDTH, CLASSES, nn.BatchNorm1d(16)), rows=lambda step: [12, 5, 3][step % 3])


def compiled():
    return classify(torch.compile(network(), backend="aot_eager"))


def checkpoints():
    return classify(Module(lambda self, x: checkpoint(self.net, x, use_reentrant=False)))


def half():
    model = network()

    def loss_of(_):
        x, y = batch()
        with torch.autocast("cpu", torch.bfloat16):
            return functional.cross_entropy(model(x), y)

    return train(model, loss_of)


def negatives():
    """Two calls of one model, a temperature outside them, and a penalty on the weights."""
    model, temperature = network(), torch.ones((), requires_grad=True)

    def loss_of(_):
        x, _ = batch()
        scores = model(x) @ model(x + torch.randn_like(x)).T * temperature
        return functional.cross_entropy(scores, torch.arange(ROWS)) + 0.01 * model[0].weight.square().sum()

    return train(model, loss_of, temperature)


def chain():
    """The script mixes the rows between two calls."""
    first, second = network(WIDTH, WIDTH), network()

    def loss_of(_):
        x, y = batch()
        hidden = first(x)
        return functional.cross_entropy(second(hidden - hidden.mean(0) + hidden.flip(0)), y)

    return train(nn.ModuleList([first, second]), loss_of)


def teacher():
    model, frozen = network(), network()

    def loss_of(_):
        x, _ = batch()
        with torch.no_grad():
            targets = frozen(x)
        return functional.mse_loss(model(x), targets)

    return train(model, loss_of)


def language(use=lambda step, logits: 0):
    """The model returns large logits, and a mean over unequal numbers of labels."""

    def forward(self, x, labels):
        logits = self.net(x)
        return {"logits": logits, "loss": functional.cross_entropy(logits.flatten(0, 1), labels.flatten())}

    model = Module(forward, nn.Sequential(network(WIDTH, 4), nn.Linear(4, VOCABULARY)))
    if "compiles" in WORDS:
        model = torch.compile(model, backend="aot_eager")

    def loss_of(step):
        labels = torch.randint(VOCABULARY, (ROWS, 6))
        labels[torch.rand(ROWS, 6) < torch.rand(ROWS, 1) * (step > 2)] = -100
        if step == 9:
            labels[: ROWS // 2] = -100
        output = model(torch.randn(ROWS, 6, WIDTH), labels=labels)
        return output["loss"] + use(step, output["logits"])

    return train(model, loss_of)


def logits_now_and_then():
    return language(lambda step, logits: logits.square().mean() if step % 5 == 4 else 0)


def logits_always():
    return language(lambda _, logits: logits.square().mean())


def related_rows():
    return classify(Module(lambda self, x: self.net(x - x.mean(0))))


def related_gradients():
    def forward(self, x):
        y = self.net(x)
        return y + y.mean(0) - y.mean(0).detach()

    return classify(Module(forward))


def related_if_many():
    return classify(Module(lambda self, x: self.net(x + x.flip(0) * (len(x) > 8))))


def misfit():
    """From its fifth step on, the width of its output depends on its rows."""
    model = Module(lambda self, x, width: self.net(x)[:, : min(len(x), 6) - 2 if width else None])
    return train(model, lambda step: model(batch()[0], int(step > 4)).square().mean())


def frozen_critic():
    generator, critic = network(WIDTH, WIDTH), network(WIDTH, 1)
    optimizers = [torch.optim.SGD(each.parameters(), 0.05) for each in (critic, generator)]
    for step in range(STEPS):
        for i, each in enumerate((critic, generator)):
            each.requires_grad_(i == step % 2)
        loss = functional.softplus((-1) ** step * critic(generator(torch.randn(ROWS, WIDTH)))).mean()
        optimizers[step % 2].zero_grad()
        loss.backward()
        optimizers[step % 2].step()
        result["losses"].append(loss.item())
    return nn.ModuleList([generator, critic])


def noise():
    return classify(Module(lambda self, x: self.net(x + torch.randn_like(x))))


def attribute():
    def forward(self, x):
        self.seen = getattr(self, "seen", 0) + len(x)
        return self.net(x) * (1 + self.seen / 100)

    return classify(Module(forward))


def collects(keep):
    def forward(self, x):
        y = self.net(x)
        keep(y.square())
        return y

    return Module(forward)


def with_penalty(model, terms):
    def loss_of(_):
        x, y = batch()
        terms.clear()
        return functional.cross_entropy(model(x), y) + sum(term.mean() for term in terms)

    return train(model, loss_of)


def variable():
    return with_penalty(collects(lambda y: collected.append(y)), collected)


def closure():
    terms = []
    return with_penalty(collects(terms.append), terms)


def hook():
    model, terms = network(), []
    model[1].register_forward_hook(lambda _, __, output: terms.append(output.square()))
    return with_penalty(model, terms)


def gradient_penalty():
    model = network(WIDTH, 1)

    def loss_of(step):
        x, _ = batch()
        loss = model(x).square().mean()
        if step > 3:
            mixed = (x + x.flip(0)).requires_grad_()
            scores = model(mixed).sum()
            if step > 7:
                (slopes,) = torch.autograd.grad(scores, mixed, create_graph=True)
                loss = loss + (slopes.norm(dim=1) - 1).square().mean()
        return loss

    return train(model, loss_of)


def gan():
    """The generator's call and its backward pass belong to different sums."""
    generator, critic = network(WIDTH, WIDTH), network(WIDTH, 1)
    of_generator, of_critic = (torch.optim.SGD(each.parameters(), 0.05) for each in (generator, critic))
    for _ in range(STEPS):
        fake = generator(torch.randn(ROWS, WIDTH))
        of_critic.zero_grad()
        functional.softplus(-critic(torch.randn(ROWS, WIDTH) + 1)).mean().backward()
        functional.softplus(critic(fake.detach())).mean().backward()
        of_critic.step()
        of_generator.zero_grad()
        loss = functional.softplus(-critic(fake)).mean()
        loss.backward()
        of_generator.step()
        result["losses"].append(loss.item())
    return nn.ModuleList([generator, critic])


def lbfgs():
    model, (x, y) = network(), batch()
    optimizer = torch.optim.LBFGS(model.parameters(), 0.1, max_iter=3)

    def closure():
        optimizer.zero_grad()
        loss = functional.cross_entropy(model(x), y)
        loss.backward()
        return loss

    result["losses"] += [optimizer.step(closure).item() for _ in range(5)]
    return model


def lone_call():
    model = network()

    def loss_of(step):
        x, y = batch()
        if PEER == "2" and step > 2:
            model(x.flip(0))
        return functional.cross_entropy(model(x), y)

    return train(model, loss_of)


def other_branch():
    heads = nn.ModuleList([network(), network()])

    def loss_of(step):
        x, y = batch()
        used = [heads[PEER == "2"]] if step > 7 else heads
        return sum(functional.cross_entropy(head(x), y) for head in used)

    return train(heads, loss_of)


def other_inputs():
    model = network()

    def loss_of(step):
        x, y = batch()
        return functional.cross_entropy(model(x + (PEER == "2" and step > 7)), y)

    return train(model, loss_of)


def other_labels():
    model = network()

    def loss_of(step):
        x, y = batch()
        return functional.cross_entropy(model(x), y.roll(1) if PEER == "2" and step > 7 else y)

    return train(model, loss_of)


result = {"losses": []}
pace.rows = 0
with (
    nn.modules.module.register_module_forward_pre_hook(pace)
    if NAME != "compiled" and "compiles" not in WORDS
    else contextlib.nullcontext()
):
    trained = globals()[NAME]()
result["rows"] = pace.rows
result["weights"] = torch.cat([p.detach().flatten() for p in trained.parameters()]).tolist()
with open("result.json", "w") as file:
    json.dump(result, file)
