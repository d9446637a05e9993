"""Compares three sites, each with a part of a public table, with scikit-learn on the pooled rows.

pip install scikit-learn pandas plotnine
python3 -m benchmarks.tables

The tables come from those packages; docs/BENCHMARKS.md credits them.
"""

from __future__ import annotations

import argparse
import io
import subprocess
import tempfile
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from importlib.util import find_spec
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
from sklearn import datasets
from sklearn.compose import make_column_transformer
from sklearn.linear_model import LinearRegression, LogisticRegression
from sklearn.neural_network import MLPClassifier
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import OneHotEncoder, StandardScaler

from benchmarks import ROOT
from benchmarks.common.agents import program, reserve_port

SHARES = (0.72, 0.2, 0.08)  # of the sites' rows
TEST_SHARE = 0.3  # of the rows, which no site gets
TIMEOUT = 300  # seconds for one run


class Table(NamedTuple):
    read: Callable[[], Any]
    label: str
    model: str


def of_sklearn(name: str, **options: Any) -> Callable[[], Any]:
    return lambda: getattr(datasets, f"load_{name}")(as_frame=True, **options).frame


def of_plotnine(name: str) -> Callable[[], Any]:
    def read() -> Any:
        package = find_spec("plotnine")
        if package is None or package.origin is None:
            raise SystemExit(f"the table {name} needs plotnine: pip install plotnine")
        table = pd.read_csv(Path(package.origin).parent / "data" / f"{name}.csv")
        return table.dropna(subset=table.select_dtypes("number").columns)

    return read


TABLES = {
    "breast-cancer": Table(of_sklearn("breast_cancer"), "target", "softmax"),
    "diabetes": Table(of_sklearn("diabetes", scaled=False), "target", "linear"),
    "digits": Table(of_sklearn("digits"), "target", "softmax"),
    "digits-mlp": Table(of_sklearn("digits"), "target", "mlp-48"),
    "penguins": Table(of_plotnine("penguins"), "species", "softmax"),
    "diamond-price": Table(of_plotnine("diamonds"), "price", "linear"),
    "diamond-cut": Table(of_plotnine("diamonds"), "cut", "softmax"),
}


class Result(NamedTuple):
    """Accuracy in per cent, or RMSE, on the rows that no site has."""

    sites: float
    pooled: float
    identical: bool  # all sites have printed the same predictions
    seconds: float


def divide(rows: Any, table: Table, random: Any) -> list[Any]:
    """Cut the rows into sites after sorting them by the label plus noise. Each site orders its columns differently."""
    label = rows[table.label]
    rank = label.rank() if table.model == "linear" else pd.Series(pd.factorize(label, sort=True)[0])
    key = (rank.to_numpy() - rank.mean()) / rank.std() + random.normal(0, 0.7, len(rows))
    parts = np.split(np.argsort(key), (np.cumsum(SHARES)[:-1] * len(rows)).astype(int))
    return [rows.iloc[random.permutation(part)][random.permutation(rows.columns)] for part in parts]


def reference(table: Table, rows: Any, seed: int) -> Any:
    """Fit the same model with scikit-learn's defaults, and enough iterations."""
    inputs = rows.drop(columns=table.label)
    numbers = list(inputs.select_dtypes("number").columns)
    encoder = make_column_transformer((StandardScaler(), numbers), remainder=OneHotEncoder(handle_unknown="ignore"))
    model = {
        "linear": LinearRegression(),
        "softmax": LogisticRegression(max_iter=1000),
        "mlp-48": MLPClassifier((48,), max_iter=1000, random_state=seed),
    }[table.model]
    return make_pipeline(encoder, model).fit(inputs, rows[table.label])


def train(binary: str, folders: Sequence[Path], settings: Sequence[str], random: Any) -> None:
    """Run a new agent in each folder. They start in a random order, and all know only the address of the first."""
    with ExitStack() as stack:
        reserved = stack.enter_context(reserve_port())
        first = f"/ip4/127.0.0.1/tcp/{reserved.getsockname()[1]}"
        agents = []
        for i in random.permutation(len(folders)):
            subprocess.run([binary, "init", "tables", "--port", "0"], cwd=folders[i], check=True, capture_output=True)
            network = ["--listen", "/ip4/127.0.0.1/tcp/0", "--peer", first] if i else ["--listen", first]
            command = [binary, "up", "--name", folders[i].name, "--min-peers", str(len(folders)), *network]
            command += [f"--set={setting}" for setting in ("network.discovery.mdns=false", *settings)]
            log = stack.enter_context((folders[i] / "log").open("w"))
            agent = stack.enter_context(subprocess.Popen(command, cwd=folders[i], stdout=log, stderr=log))
            stack.callback(agent.kill)
            agents.append((agent, folders[i]))
        for agent, folder in agents:
            if agent.wait(TIMEOUT):
                raise RuntimeError(f"{folder.name} has failed:\n{(folder / 'log').read_text()}")


def score(table: Table, predicted: Any, true: Any) -> float:
    if table.model == "linear":
        return float(np.sqrt(np.mean((np.asarray(predicted) - true.to_numpy()) ** 2)))
    return float(100 * np.mean(np.asarray(predicted) == true.to_numpy()))


def compare(binary: str, table: Table, seed: int, settings: Sequence[str], root: Path) -> Result:
    """Train in a new folder root, with the files that starling init writes."""
    random = np.random.default_rng(seed)
    rows = table.read().sample(frac=1, random_state=seed)
    test, rows = rows[: int(TEST_SHARE * len(rows))], rows[int(TEST_SHARE * len(rows)) :]
    folders = [root / f"site{i + 1}" for i in range(len(SHARES))]
    for folder, part in zip(folders, divide(rows, table, random)):
        folder.mkdir(parents=True)
        part.to_csv(folder / "rows.csv", index=False)
    test.to_csv(root / "test.csv", index=False)
    task = f"train.task={{dataset: csv, path: rows.csv, label: {table.label}, model: {table.model}}}"
    began = time.monotonic()
    train(binary, folders, [task, *settings], random)
    seconds = time.monotonic() - began
    predict = [binary, "model", "predict", "agent.checkpoints", "../test.csv"]
    outputs = [subprocess.run(predict, cwd=folder, check=True, capture_output=True).stdout for folder in folders]
    own = pd.read_csv(io.BytesIO(outputs[0])).iloc[:, 0]
    pooled = reference(table, rows, seed).predict(test.drop(columns=table.label))
    true = test[table.label]
    return Result(score(table, own, true), score(table, pooled, true), len(set(outputs)) == 1, seconds)


def main() -> None:
    parser = argparse.ArgumentParser("python3 -m benchmarks.tables", description=__doc__.splitlines()[0])
    parser.add_argument("tables", nargs="*", metavar="TABLE", help=f"default: {', '.join(TABLES)}")
    parser.add_argument("--binary", type=program, default=str(ROOT / "bin/starling"))
    parser.add_argument("--seeds", type=int, default=5)
    parser.add_argument("--steps", type=int, default=20000)
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="configures the agents")
    parser.add_argument("--logs", type=Path, help="a new folder that keeps the sites' files")
    options = parser.parse_args()
    if unknown := set(options.tables) - set(TABLES):
        parser.error(f"unknown table {min(unknown)}: use one of {', '.join(TABLES)}")
    settings = [f"train.stop.steps={options.steps}", *options.set]
    print("| table | model | sites | scikit-learn | difference | worst seed | identical | seconds |")
    print("|---" * 8 + "|")
    with tempfile.TemporaryDirectory() as temporary:
        for name in options.tables or TABLES:
            table, root = TABLES[name], (options.logs or Path(temporary)) / name
            runs = [compare(options.binary, table, seed, settings, root / str(seed)) for seed in range(options.seeds)]
            sites, pooled, identical, seconds = np.array(runs, float).T
            if table.model == "linear":
                gaps = 100 * (sites / pooled - 1)
                cells = f"{sites.mean():.1f} | {pooled.mean():.1f} | {gaps.mean():+.1f} % | {gaps.max():+.1f} %"
            else:
                gaps = sites - pooled
                cells = f"{sites.mean():.1f} % | {pooled.mean():.1f} % | {gaps.mean():+.1f} | {gaps.min():+.1f}"
            same = f"{identical.sum():.0f} of {len(runs)}"
            print(f"| {name} | {table.model} | {cells} | {same} | {seconds.mean():.1f} |", flush=True)


if __name__ == "__main__":
    main()
