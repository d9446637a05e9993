"""Peers that skip steps train every sample between them."""

import time
from collections import Counter

import numpy as np
import pytest
import starling
import torch
from clocked import clocked
from forked import together
from starling._data.parts import Parts
from test_loops import parts, update
from test_loops_in_a_mesh import real
from torch.utils.data import DataLoader, SubsetRandomSampler, TensorDataset


@pytest.mark.parametrize("seed", [None, 1])
@pytest.mark.parametrize("speeds", [(4, 4, 4, 4), (10, 5, 1, 0)])
def test_peers_of_any_speed_seldom_repeat_a_unit(speeds, seed):
    peers = [Parts(5000, seed) for _ in speeds]
    groups = [each.order(np.arange(5000), i, 4, np.random.default_rng(i)) for i, each in enumerate(peers)]
    orders = [(unit for group in each for unit in group) for each in groups]
    trained = []
    while int(peers[0].missing, 16):
        for each, order, speed in zip(peers, orders, speeds):
            units = [next(order) for _ in range(speed)]
            each.mark(np.array(units, int))
            trained += units
        for each in peers:
            for other in peers:
                each.keep_missing(other.missing)
    assert len(set(trained)) == 5000 and len(trained) < 5100


def read(tmp_path, monkeypatch, loader, peers=4):
    """Return the batches of two epochs without a gain, and the step messages."""
    batches = []
    with clocked(tmp_path, monkeypatch) as run:
        run.peers = peers
        model, optimizer = parts()
        for _ in starling.epochs(2, loader):
            for batch in loader:
                update(model, optimizer)
                batches.append(batch)
    return batches, run.steps


@pytest.mark.parametrize(
    "options", [{}, {"shuffle": True}, {"num_workers": 1}, {"sampler": SubsetRandomSampler(range(5, 203, 2))}]
)
def test_a_pass_still_has_each_sample_once(tmp_path, monkeypatch, options):
    loader = DataLoader(range(203), 4, **options)
    batches, steps = read(tmp_path, monkeypatch, loader)
    rows = torch.cat(batches).tolist()
    assert Counter(rows) == dict.fromkeys(loader.sampler, 2)
    assert rows[: len(loader.sampler)] != sorted(loader.sampler)
    assert steps[-1]["epoch"]["seen"] == len(loader.sampler) and steps[-1]["epoch"]["steps"] == len(loader)
    assert steps[9]["epoch"]["seen"] <= 40  # a batch that a worker has only loaded does not count


def test_a_lone_peer_keeps_the_order(tmp_path, monkeypatch):
    batches, _ = read(tmp_path, monkeypatch, DataLoader(range(40), 4), peers=1)
    assert torch.cat(batches).tolist() == [*range(40)] * 2


@pytest.mark.parametrize("labels", [range(40), DataLoader(range(40))])
def test_paired_sequences_and_evaluations_keep_their_order(tmp_path, monkeypatch, labels):
    with clocked(tmp_path, monkeypatch) as run:
        run.peers = 4
        model, optimizer = parts()
        pairs = zip(DataLoader(range(40)), labels)
        for _ in starling.steps(40):
            x, y = next(pairs)
            update(model, optimizer)
            assert x == y and list(DataLoader(range(9))) == list(range(9))


@pytest.mark.parametrize("options", [{"sampler": range(9, -1, -1)}, {"batch_size": None}])
def test_a_peer_reads_all_of_a_loader_that_cannot_be_divided(tmp_path, monkeypatch, options):
    _, steps = read(tmp_path, monkeypatch, DataLoader(range(10), **options))
    assert steps[-1]["limit"]["gain"] == 2


def test_samples_that_the_script_always_drops_are_not_counted(tmp_path, monkeypatch):
    _, steps = read(tmp_path, monkeypatch, DataLoader(range(43), 4, drop_last=True))
    assert steps[-1]["epoch"]["seen"] == steps[-1]["epoch"]["samples"] == 40


class Custom:
    def __init__(self, rows):
        self.paths = np.array([f"/{id(self)}/{row}" for row in rows])
        self.rows = rows.numpy()

    def __len__(self):
        return len(self.rows)

    def __getitem__(self, i):
        return self.rows[i]


@pytest.mark.parametrize("dataset", [TensorDataset, Custom, torch.clone])
def test_other_data_of_the_same_size_have_another_key(tmp_path_factory, monkeypatch, dataset):
    loaders = [DataLoader(dataset(torch.arange(8.0) + shift)) for shift in (0, 0, 1)]
    a, b, c = (read(tmp_path_factory.mktemp("k"), monkeypatch, each)[1][-1]["epoch"]["missing"] for each in loaders)
    assert a["key"] == b["key"] != c["key"]


@real
@pytest.mark.parametrize("shuffle", [True, False])
def test_unequal_peers_train_every_sample_of_one_epoch(tmp_path, shuffle):
    def script(peer):
        model, seen = torch.nn.Linear(64, 16), []
        optimizer = starling.wrap(torch.optim.SGD(model.parameters(), 1e-3), model)
        loader = DataLoader(range(1200), 4, shuffle)
        for _ in starling.epochs(1, loader):
            for rows in loader:
                model.weight.grad = torch.randn_like(model.weight)
                optimizer.step()
                seen += rows.tolist()
                time.sleep(0.005 * (1 + peer))
        return seen

    fast, slow = together(tmp_path, script)
    assert len({*fast, *slow}) == 1200 > len(fast)
    assert "samples    all 1200 were trained" in (tmp_path / "a" / "log").read_text()
