"""Runs a function at each rank of a process group of forks."""

import atexit
import multiprocessing
import os
import pathlib
import pickle
import sys
import tempfile

import torch
from mesh import PATIENCE
from torch import distributed


def at_ranks(ranks, function, backend="gloo"):
    """Return the result of function(rank) at each rank. The ranks run their exit handlers, like scripts."""
    with tempfile.TemporaryDirectory() as folder:
        folder = pathlib.Path(folder)
        context = multiprocessing.get_context("fork")
        forks = [context.Process(target=_main, args=(folder, i, ranks, function, backend)) for i in range(ranks)]
        try:
            for fork in forks:
                fork.start()
            for fork in forks:
                fork.join(PATIENCE)
                assert fork.exitcode == 0
        finally:
            for fork in forks:
                fork.kill()
        return [pickle.loads((folder / str(rank)).read_bytes()) for rank in range(ranks)]


def everywhere(true, device="cpu"):
    """Report whether something holds at all ranks."""
    flag = torch.tensor(int(true)).to(device)
    distributed.all_reduce(flag, distributed.ReduceOp.MIN)
    return bool(flag)


def _main(folder, rank, ranks, function, backend):
    atexit._clear()
    os.environ["GLOO_SOCKET_IFNAME"] = "lo0" if sys.platform == "darwin" else "lo"
    os.environ.update(RANK=str(rank), LOCAL_RANK=str(rank), WORLD_SIZE=str(ranks), LOCAL_WORLD_SIZE=str(ranks))
    os.environ.update(MASTER_ADDR="127.0.0.1", MASTER_PORT="0")
    os.environ["TORCH_DIST_INIT_BARRIER"] = "1"  # or else a rank can end while another is still connecting to it
    distributed.init_process_group(backend, init_method=(folder / "store").as_uri(), rank=rank, world_size=ranks)
    (folder / str(rank)).write_bytes(pickle.dumps(function(rank)))
    atexit._run_exitfuncs()
