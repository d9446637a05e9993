"""Warnings about an agent of another release, and about distributions that overlap."""

import numpy as np
import pytest
import starling
from agent import agent
from starling._agent import installation


@pytest.fixture
def warnings(tmp_path, monkeypatch, caplog):
    """Return a function that trains twice beside some distributions, and returns the warnings."""

    def train(release, **installed):
        def talk(side):
            assert side.welcome(release=release)["release"] == starling.__version__
            side.turn()
            side.turn()
            side.expect("bye")

        for name, record in installed.items():
            (tmp_path / f"{name}-1.0.dist-info").mkdir()
            (tmp_path / f"{name}-1.0.dist-info" / "RECORD").write_bytes(record)
        with monkeypatch.context() as patch, agent(tmp_path, talk, talk) as socket:
            patch.setattr("sys.path", [str(tmp_path)])
            for _ in range(2):
                with starling.session({"w": np.zeros(2, np.float32)}, socket=socket) as mesh:
                    mesh.step()
        return caplog.messages

    installation._providers()  # imports what it needs while sys.path is whole
    installation.check.cache_clear()
    yield train
    installation.check.cache_clear()


OURS = b"starling/__init__.py,,\n"


@pytest.mark.parametrize("other", [b"starling_ml/__init__.py,,\n", b"\xff"])
def test_a_matching_agent_and_an_unrelated_distribution_cause_no_warning(warnings, other):
    assert warnings(starling.__version__, starling_mesh=OURS, starling_ml=other) == []


@pytest.mark.parametrize(
    ("release", "installed", "want"),
    [
        ("", {}, f"version 0.2.0 or older and this package {starling.__version__}"),
        ("9.0.0", {}, "version 9.0.0 and this package"),
        ("9.0.0", {"starling_mesh": OURS}, "use the starling that was installed with this package"),
        ("9.0.0", {"starling_ml": OURS}, "-m pip uninstall starling-ml, then "),
        (starling.__version__, {"starling_mesh": OURS, "starling_ml": OURS}, "uninstall starling-mesh starling-ml, "),
    ],
)
def test_a_mismatch_is_reported_once_and_training_continues(warnings, release, installed, want):
    (warning,) = warnings(release, **installed)
    assert want in warning
    assert '-m pip install --upgrade "starling-mesh @ git+https://' in warning
