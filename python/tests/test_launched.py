"""Plain loops under starling run."""

import shutil

import pytest
from launched import HERE, launch, results

pytestmark = pytest.mark.slow

LOOP = """import torch
net = torch.nn.Linear(1, 1)
sgd = torch.optim.SGD(net.parameters(), 0.1)
rows = torch.utils.data.DataLoader(range(9))
def train(loader):
    for _ in enumerate(loader):
        sgd.step()
for epoch in range(1, 4):
    train(rows)
"""
JOIN = """import numpy, starling
with starling.session({"w": numpy.zeros(1, "float32")}) as mesh:
    history = [mesh.step() for _ in starling.steps(5)]
"""


@pytest.mark.long
def test_a_loop_without_edits_is_told_which_lines_to_change(tmp_path):
    (tmp_path / "loop.py").write_text(LOOP)
    output = launch(tmp_path, "loop.py", "--peers=1", code=6)
    assert "loop.py:8: above it, add:  import starling; starling.wrap(sgd, net)" in output
    assert "loop.py:8: replace range(1, 4) by:  starling.epochs(1, 4, rows)" in output
    assert "ended without joining" in launch(tmp_path, "loop.py", "--peers=1 --fresh --no-attach", code=6)


@pytest.mark.long
def test_a_script_that_joins_later_is_not_stopped_and_has_its_own_sitecustomize(tmp_path):
    (tmp_path / "sitecustomize.py").write_text("import sys; sys.customized = True")
    (tmp_path / "later.py").write_text(JOIN)
    (tmp_path / "loop.py").write_text(LOOP + "import later, sys; print('customized', sys.customized)")
    assert "customized True" in launch(tmp_path, "loop.py", "--peers=1", PYTHONPATH=str(tmp_path))


def test_a_script_that_fails_after_its_training_delivers_its_files(tmp_path):
    (tmp_path / "fails.py").write_text(JOIN + "open('history', 'w').write(str(len(history))); raise OSError('upload')")
    assert "OSError: upload" in launch(tmp_path, "fails.py", "--peers=1 --set=worker.restarts=3", code=6)
    assert (tmp_path / "history").read_text() == "5" and (tmp_path / "model.safetensors").exists()


@pytest.mark.long
def test_unequal_batches_a_plateau_and_an_unfrozen_layer_give_one_model(tmp_path):
    assert "result     step 160 of 160" in launch(tmp_path, "decides.py batch")
    first, second = results(tmp_path)
    assert first["body"] == second["body"]
    assert first["rate"] == second["rate"] == 0.02


@pytest.mark.parametrize("recipe", ["auto", pytest.param("trickle", marks=pytest.mark.long)])
def test_the_speaker_ends_each_loop_with_its_weights(tmp_path, recipe):
    launch(tmp_path, "decides.py early", f"--peers=2 --set=train.recipe={recipe}")
    first, second = results(tmp_path)
    assert first["epochs"] == [1, 2, 1, 2]
    assert first["bias"] == second["bias"] == 2
    assert first["body"] == second["body"]


def test_peers_choose_alike_before_each_training(tmp_path):
    shutil.copy(HERE / "scripts/unchanged/chooses.py", tmp_path)
    twice = "import subprocess, sys\nfor _ in 1, 2: subprocess.check_call([sys.executable, 'chooses.py'])"
    (tmp_path / "twice.py").write_text(twice)
    launch(tmp_path, "twice.py")
    a, b = results(tmp_path)
    assert a[0]["before"] == b[0]["before"] != a[1]["before"] == b[1]["before"]
    assert a[0]["during"] != b[0]["during"]
