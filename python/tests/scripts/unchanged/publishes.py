"""Logs and uploads at every peer: publishes.py SHARED finishes | dies | stops. The last word is about peer-1."""

import os
import signal
import sys
import time
from pathlib import Path

import mlflow
import numpy as np
import starling
import wandb
from huggingface_hub import batch_bucket_files, create_repo, upload_file

shared, fate = sys.argv[1:]
run = wandb.init(dir=shared)
mlflow.set_tracking_uri(f"file://{shared}/mlruns")
create_repo("test/model", exist_ok=True)
model = {"w": np.zeros(4, "float32")}
with starling.session(model) as mesh, mlflow.start_run():
    for step in starling.steps(200):
        model["w"] += 0.01
        mesh.step()
        time.sleep(0.01)
        run.log({f"{mesh.name}/{int(step)}/": 1})
        mlflow.log_metric(mesh.name, 1, step=int(step))
        if step == 50 and fate == "dies" and mesh.name == "peer-1":
            os.kill(os.getpid(), signal.SIGKILL)
        if step == 50 and fate == "stops":
            os.kill(os.getppid(), signal.SIGTERM)
upload_file(path_or_fileobj=mesh.name.encode(), path_in_repo="author", repo_id="test/model")
batch_bucket_files("test/bucket", delete=[mesh.name])
Path("author").write_text(f"{mesh.name} {starling.speaks()}")
wandb.log_artifact("author", name="final-model")
wandb.finish()
