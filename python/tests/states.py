"""Peers that pass their states through a fake agent."""

import copy
import socket
import tempfile
import threading
from contextlib import closing, contextmanager, suppress

import starling
import torch
from starling._summing import ranks, sharded, transfer
from starling._summing.channel import Channel
from starling._summing.vector import Vector
from starling.link import Link
from torch import nn


class Average:
    """Its loader makes a deep copy, like those of diffusers and torch_ema."""

    def __init__(self, model):
        self.shadow_params = [p.detach() * 0.5 for p in model.parameters()]

    def state_dict(self):
        return {"shadow_params": self.shadow_params}

    def load_state_dict(self, state):
        self.shadow_params = copy.deepcopy(state)["shadow_params"]


def network(seed):
    torch.manual_seed(seed)
    return nn.Sequential(nn.Conv2d(3, 5, 3), nn.Flatten(), nn.Linear(5, 1000), nn.Linear(1000, 5))


def train(model, optimizer, steps=1):
    for _ in range(steps):
        optimizer.zero_grad()
        model(torch.ones(2, 3, 3, 3)).square().mean().backward()
        optimizer.step()


@contextmanager
def serving(talk):
    """Yield the address of an agent that calls talk with its socket and a Link, once rank 0 has sent begin."""

    def serve():
        connection, _ = listener.accept()
        with closing(Link(connection)) as link, suppress(OSError):
            assert [link.read()[0]["kind"] for _ in range(2)] == ["sums", "begin"]
            talk(connection, link)

    if ranks.own():
        yield ""
        return
    with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX) as listener:
        listener.bind(f"{folder}/sums")
        listener.listen()
        thread = threading.Thread(target=serve, daemon=True)
        thread.start()
        yield f"{folder}/sums"
        thread.join()


def channel_to(address):
    return (ranks.Relay if ranks.count() > 1 else Channel)(address, Vector([nn.Parameter(torch.ones(1))], [], 1))


class Peer:
    """The replica of a model and its optimizer, with a moving average."""

    def __init__(self, model, optimizer):
        self.model, self.optimizer, self.average = model, optimizer, Average(model)
        kind = sharded.kind_for(list(model.parameters()), [optimizer])
        mesh = starling.session(model)
        mesh.session.training.add("average", self.average)
        self.replica = kind(mesh, lambda: [optimizer])

    def give(self):
        """Return the bytes that the agent gets. They are empty at the other ranks."""
        given = bytearray()

        def talk(_, link):
            link.send("", action="whole")
            given.extend(link.read()[1])

        with serving(talk) as address, closing(channel_to(address)) as channel:
            channel.begin()
            transfer.give(self.replica, channel)
        return given

    def take(self, state):
        def talk(_, link):
            link.send("", state, action="load")

        with serving(talk) as address, closing(channel_to(address)) as channel:
            answer = channel.begin()
        transfer.take(self.replica, answer.state, channel.wires)
