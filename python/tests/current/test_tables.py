"""Three skewed sites match scikit-learn on the pooled rows of tables that ship with it."""

import importlib
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest


# One row of a small table is half a point, so accuracies are means over seeds.
@pytest.mark.long
@pytest.mark.parametrize("name, seeds", [("breast-cancer", 4), ("diabetes", 1), ("digits", 4)])
def test_sites_match_the_pooled_model(name, seeds, tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(str(Path(__file__).parents[3]))
    tables = importlib.import_module("benchmarks.tables")
    table = tables.TABLES[name]

    def compare(seed):
        return tables.compare(shutil.which("starling"), table, seed, ["train.stop.steps=3000"], tmp_path / str(seed))

    with ThreadPoolExecutor(seeds) as pool:
        runs = list(pool.map(compare, range(seeds)))
    assert all(run.identical for run in runs)
    sites, pooled = sum(run.sites for run in runs) / len(runs), sum(run.pooled for run in runs) / len(runs)
    assert sites <= 1.03 * pooled if table.model == "linear" else sites >= pooled - 1, runs
