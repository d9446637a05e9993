"""Peers in one process that compute layers for each other. Their agents only pass messages on, along a fixed route."""

import queue
import socket
import tempfile
import threading
import weakref
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path

import layered
import torch
from starling._layers.turns import turns
from starling._pool import layers
from starling._pool.messages import Connection
from starling._pool.pool import Pool
from starling._summing.batch import Layout

FRONT, BACK = {"first": 0, "count": 3}, {"first": 3, "count": 3}
FOUND = weakref.WeakKeyDictionary()  # the layers of each model, which only its own peer finds
NEVER = 600  # seconds of patience, with which no holder is late


class Agent:
    """The socket of one peer. tamper gets each message of its stage, and returns it, another one, or None."""

    def __init__(self, path, route, others):
        self.path, self.route, self.tamper = str(path), route, lambda *message: message
        self.asked = 0
        self._others = others
        self._accepting = queue.Queue()
        self._server = socket.create_server(self.path, family=socket.AF_UNIX)
        self._links = []
        threading.Thread(target=self._listen, daemon=True).start()

    def dial(self):
        """Return a connection to its stage."""
        self.asked += 1
        return self._accepting.get()

    def close(self):
        self._server.shutdown(socket.SHUT_RDWR)
        self._server.close()
        for link in self._links:
            link.interrupt()

    def _listen(self):
        with suppress(OSError):
            while True:
                self._links.append(link := Connection(self._server.accept()[0]))
                threading.Thread(target=self._serve, args=(link,), daemon=True).start()

    def _serve(self, link):
        with suppress(OSError):
            link.read()
            first, _ = link.read()
            if first["kind"] == "accept":
                self._accepting.put(link)
            elif first["kind"] == "call":
                holder = self._others[first["to"]]
                stage = holder.dial()
                threading.Thread(target=_relay, args=(link, stage, lambda *message: message), daemon=True).start()
                _relay(stage, link, holder.tamper)
            while first["kind"] == "offer":
                link.send("route", **self.route)
                link.read()


def _relay(source, target, tamper):
    with suppress(OSError):
        while True:
            if message := tamper(*source.read()):
                body, blob = message
                target.send(blob=blob, **body)
    source.interrupt()
    target.interrupt()


class Peer:
    def __init__(self, model, agent):
        self.model, self.agent = model, agent
        self.pool = Pool(FOUND.pop(model))


class Pipeline:
    """A caller with the first three of six layers, and holders of the others."""

    def __init__(self, caller, holders):
        self.caller, self.holders, self.holder = caller, holders, holders[0]
        self.number = 0

    @contextmanager
    def step(self, bits=32):
        self.number += 1
        with ExitStack() as stack:
            for peer in *self.holders, self.caller:
                peer.pool.begin_step(peer.agent.path, self.number, Layout(2))
                stack.callback(peer.pool.end_step)
            self.caller.pool.begin_work(bits)
            yield
            self.caller.pool.end_work(60 * 10**9)

    def gradients(self, passes=None, bits=32):
        with self.step(bits):
            return gradients(self.caller.model, passes)

    def warm_up(self):
        """Let the caller watch its layers, and hold its trials."""
        for _ in range(2):
            self.gradients()
        assert self.count("calls") == 0

    def count(self, name):
        return self.caller.pool.figures()[f"pool/{name}"]

    @contextmanager
    def stage(self):
        """Yield a connection to the first holder, which computes meanwhile."""
        with closing(self.holder.agent.dial()) as link, turns.waiting():
            yield link


def loss_of(model, **options):
    ids = layered.IDS.to(model.device)
    return model(input_ids=ids, labels=ids, **{"use_cache": False, **options}).loss


def gradients(model, passes=None):
    """Return the gradient of some passes as one vector."""
    model.zero_grad()
    passes(model) if passes else loss_of(model).backward()
    return torch.cat([p.grad.flatten().cpu() for p in model.parameters() if p.grad is not None])


def model_of(path, resident=None, prepare=None, dropout=0.0, **options):
    """Return a model in training, with an adapter whose matrices all have gradients."""
    with layered.peer(path.parent, resident and layered.limit_for(path, resident, **options)):
        model = layered.adapt(layered.load(path, **options), init_lora_weights=False).train()
        for module in model.modules():
            if isinstance(module, torch.nn.Dropout):
                module.p = dropout
        if prepare:
            prepare(model)
        FOUND[model] = layers.find(model)
    return model


@contextmanager
def pipeline(path, holders=1, patience=NEVER, **options):
    names = [f"holder-{i}" for i in range(holders)]
    routes = {name: {**BACK, "patience": patience} for name in names}
    routes["caller"] = {**FRONT, "patience": patience, "hops": [{**BACK, "holders": names}]}
    agents = {}
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        for name, route in routes.items():
            agents[name] = stack.enter_context(closing(Agent(Path(folder, name), route, agents)))
        *others, caller = (Peer(model_of(path, 3, **options), agent) for agent in agents.values())
        stack.enter_context(layered.peer(path.parent))
        yield Pipeline(caller, others)
