"""starling.shard."""

from __future__ import annotations

import copy
import itertools

import numpy as np
import pytest
import starling
from forked import Host, meet, pair
from torch.utils.data import DataLoader, DistributedSampler, IterableDataset, get_worker_info

SIZE = 120
ALL = list(range(SIZE))


class Stream(IterableDataset):
    def __iter__(self):
        worker = get_worker_info()
        return iter(ALL[worker.id :: worker.num_workers] if worker else ALL)


class Plain:
    def __iter__(self):
        return iter(ALL)


@pytest.fixture(autouse=True)
def no_mesh(monkeypatch):
    monkeypatch.setattr(starling.Mesh, "current", None)


def join():
    return starling.session({"w": np.zeros(4, np.float32)})


def assign(mesh, index, peers):
    mesh.data = starling.Data([index], peers)
    mesh.notify()


def read(batches):
    return [int(sample) for batch in batches for sample in batch]


def loaders(**options):
    shuffled = DataLoader(starling.shard(ALL), 5, shuffle=True, **options)
    return [shuffled, *(DataLoader(starling.shard(data), 5, **options) for data in (ALL, Stream(), Plain()))]


@pytest.mark.slow
def test_two_peers_divide_every_kind_of_dataset(tmp_path):
    def script():
        made = loaders() + loaders(num_workers=2, persistent_workers=True)
        assert all(sorted(read(loader)) == ALL for loader in made)  # this starts the workers
        with join() as mesh:
            meet(mesh)
            assert len(made[0]) == SIZE // 2 // 5
            return [read(loader) for loader in made + loaders()]

    for a, b in zip(*pair(tmp_path, script)):
        assert len(a) == len(b) and sorted(a + b) == ALL


@pytest.mark.slow
def test_restart_continues_the_pass(tmp_path):
    def script():
        made = loaders() + loaders(num_workers=2)
        with join() as mesh:
            next(iter(made[2]))  # inspecting a stream does not move it
            seen = [read(itertools.islice(loader, 8 if loader.num_workers == 0 else 4)) for loader in made]
            mesh.step()
            return seen

    host = Host(tmp_path / "a")
    lives = [read(parts) for parts in zip(*(host.run(script) for _ in range(3)))]
    assert [sorted(seen) for seen in lives[:4]] == [ALL] * 4
    assert [len(set(seen)) for seen in lives[4:]] == [60] * 4  # workers read ahead


@pytest.mark.parametrize("options", [{}, {"num_workers": 1}, {"num_workers": 1, "multiprocessing_context": "spawn"}])
@pytest.mark.slow
def test_endless_stream_follows_churn(options):
    mesh = join()
    batches = iter(DataLoader(starling.shard(iter(range(10**9))), 60, **options))
    for peers in (1, 3, 2):
        assign(mesh, 0, peers)
        batch = read(itertools.islice(batches, 3, 4))
        assert round((batch[-1] - batch[0]) / 59) == peers
        assert len({sample % peers for sample in batch}) == peers  # a period in the data does not skew the share


def test_share_shrinks_within_an_epoch():
    mesh, data = join(), starling.shard(ALL)
    batches = iter(DataLoader(data, 5, shuffle=True))
    next(batches)
    assign(mesh, 1, 3)
    assert set(read(batches)) <= set(data)
    assert len(data) == SIZE // 3


def test_ranks_divide_the_share_with_their_own_sampler():
    mesh, data = join(), starling.shard(ALL)
    samplers = [DistributedSampler(data, 2, rank) for rank in range(2)]
    mesh.ranks = 2
    assign(mesh, 0, 3)
    seen = [read(DataLoader(data, 5, sampler=sampler)) for sampler in samplers]
    assert len(seen[0]) == len(seen[1]) == SIZE // 2
    mesh.ranks = 1
    assert set(seen[0] + seen[1]) == set(starling.DistributedSampler(ALL))


def test_without_a_mesh_the_view_is_the_dataset():
    data = starling.shard(ALL)
    assert list(copy.deepcopy(data)) == ALL
    assert (data[-1], data[2:4], data.index(7)) == (SIZE - 1, [2, 3], 7)
    assert list(starling.shard([])) == []
    with pytest.raises(IndexError):
        data[SIZE]


@pytest.mark.parametrize("wrong", [{"train": ALL}, "train.txt", 7, None])
def test_other_arguments_are_refused(wrong):
    with pytest.raises(TypeError, match="starling.shard got"):
        starling.shard(wrong)
