"""Pulls a large model away from its neighbour's: overlapped.py SIGN DEVICE TYPE FATE"""

import os
import pathlib
import sys
import threading
import time
from collections import Counter

import device
import starling
import torch
from output import show
from starling._agent.access import Access
from starling.link import Link

sign, where, kind, fate = sys.argv[1:]
moved, read = Counter(), Link.read


def counting(*arguments):
    body, blob = read(*arguments)
    beside = threading.current_thread() is not threading.main_thread()
    moved["beside" if beside else body["kind"]] += sum(span["count"] for span in body.get("spans", ()))
    return body, blob


def step():
    device.queue(0.1) if where == "gpu" else time.sleep(0.1)
    return mesh.step()


def meet(file, is_ready):
    while not all(os.path.exists(f"../{name}/{file}") for name in "ab"):
        time.sleep(max(0, device.stream.idle_at - time.monotonic()))
        step()
        if is_ready():
            pathlib.Path(file).touch()


def sample(tensors):
    return torch.cat([t.flatten()[::997].float() for t in tensors]).tolist()


on_host = device.host_view if where == "gpu" else lambda t: t
Link.read = counting
torch.manual_seed(0)
tensors = [torch.ones(2100, 2001), torch.ones(1999, 2103).T]  # fragments begin within rows, and span both
model = torch.nn.ParameterList(t.to(getattr(torch, kind)) for t in tensors).to(where)
pulls = [torch.randint(2, p.shape) * int(sign) / 4 for p in model]
with starling.session(model, parameters="copied") as mesh:
    meet("met", lambda: moved["beside"] > 1e6)
    for p, pull in zip(model, pulls):
        on_host(p.data).add_(pull)
    if fate == "captures":
        torch.gpu.GPUGraph().capture_begin()
    if fate == "fails":
        Access._copies = None
    moved.clear()
    meet("moved", lambda: moved["add"] + moved["write"] > 4e6)
    show("moved", {key: moved[key] for key in ("beside", "add", "write")})
show("pull", sample(pulls))
show("values", sample(on_host(p.data) for p in model))
show("threads", [thread.name for thread in threading.enumerate()])
