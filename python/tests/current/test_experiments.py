"""Peers that open one MLflow store at the same time."""

import os
import subprocess
import sys

SCRIPT = """
import multiprocessing, sys
import mlflow
from starling._auto import experiments
experiments.mlflow(sys.modules["mlflow.tracking._tracking_service.client"])
mlflow.MlflowClient(f"file://{sys.argv[1]}/imports")
context = multiprocessing.get_context("fork")
together = context.Barrier(4)
def create(store):
    together.wait()
    return mlflow.MlflowClient(f"file://{sys.argv[1]}/{store}").create_experiment("job")
with context.Pool(4) as pool:
    print({len(set(pool.map(create, [store] * 4))) for store in range(20)})
"""


def test_all_peers_get_the_same_experiment(tmp_path):
    variables = {"MLFLOW_ALLOW_FILE_STORE": "true", "MLFLOW_DISABLE_TELEMETRY": "true"}
    output = subprocess.check_output([sys.executable, "-c", SCRIPT, tmp_path], env=os.environ | variables, text=True)
    assert output == "{1}\n"
