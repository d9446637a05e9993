"""A backend of torch.distributed for the software device. Importing this module registers it under the name NAME.

It follows the rules of NCCL: it refuses tensors on the host, and a collective blocks the device's stream until all
ranks have entered it. gloo moves the data. The module also gives the device a current index and stream for each thread.
FSDP2 can shard a model on it, but cannot run a forward pass, which resizes storages.
"""

import os
import threading
from contextlib import contextmanager

import device
import torch
from torch import distributed
from torch._C._distributed_c10d import _create_work_from_future

NAME = "gpuccl"
COLLECTIVES = "allgather", "allreduce", "barrier", "broadcast"


class Group(distributed.ProcessGroup):
    def __init__(self, store, rank, size, timeout):
        super().__init__(rank, size)
        self.gloo = distributed.ProcessGroupGloo(store, rank, size, timeout)

    def all_gather_single(self, output, t, options):
        return self.allgather([list(output.view(self.size(), *t.shape))], [t], options)

    def getBackendName(self):
        return NAME

    def _set_group_name(self, name):
        self._name = name

    @property
    def group_name(self):
        return self._name

    def getGroupName(self):
        return self._name

    @property
    def _device_types(self):
        return [torch.device(device.NAME)]


def _lower(value):
    if isinstance(value, list):
        return [_lower(each) for each in value]
    if isinstance(value, torch.Tensor) and not device.is_on_device(value):
        raise RuntimeError("No backend type associated with device type cpu")
    return device.host_view(value) if isinstance(value, torch.Tensor) else value


def _collective(name):
    def run(self, *arguments, **options):
        with device.blocked():
            getattr(self.gloo, name)(*map(_lower, arguments), *options.values()).wait()
        future = torch.futures.Future()
        future.set_result(arguments[0] if arguments and isinstance(arguments[0], list) else [])
        return _create_work_from_future(future)

    return run


class Ordered:
    """A stream or an event. The device does its arithmetic at once, so there is nothing to order."""

    def __init__(self, *arguments, **options):
        pass

    def record_event(self, *arguments):
        return self

    record = wait = wait_event = wait_stream = synchronize = query = record_event


class Selection(threading.local):
    """The current device and stream, which are different for each thread."""

    index, stream = 0, Ordered()

    @contextmanager
    def of(self, name, value):
        before = getattr(self, name)
        setattr(self, name, value)
        try:
            yield
        finally:
            setattr(self, name, before)


def _gather_into_tensor(t, size, group):
    """The collective of DTensor, which would bypass a group that is written in Python."""
    parts = [torch.empty_like(t) for _ in range(size)]
    distributed.all_gather(parts, t)
    return torch.cat(parts)


functional = torch.library.Library("_c10d_functional", "IMPL", "PrivateUse1")
functional.impl("all_gather_into_tensor", _gather_into_tensor)
selection = Selection()
device.backend.Stream = device.backend.Event = Ordered
device.backend.current_stream = lambda *_: selection.stream
device.backend.stream = lambda stream: selection.of("stream", stream)
device.backend.current_device = lambda: selection.index
device.backend.device = lambda index: selection.of("index", index)
for name in COLLECTIVES:
    setattr(Group, name, _collective(name))
os.environ["TORCH_FR_BUFFER_SIZE"] = "0"  # the flight recorder of PyTorch 2.16 needs a backend in C++
distributed.Backend.register_backend(NAME, Group, devices=[device.NAME])
