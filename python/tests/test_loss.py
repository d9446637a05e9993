"""The loss that a step reports to the agent."""

import math

import numpy as np
import pytest
from agent import agent
from starling.mesh import Mesh
from starling.model import Arrays


@pytest.mark.parametrize("logged", [False, True])
@pytest.mark.parametrize(
    ("loss", "want"),
    [(0.5, {"loss": 0.5}), (math.nan, {"loss_not_finite": True}), (math.inf, {"loss_not_finite": True})],
)
def test_a_step_says_whether_its_loss_is_finite(tmp_path, logged, loss, want):
    def talk(side):
        side.welcome()
        side.turn()
        body = side.turn()
        assert {key: value for key, value in body.items() if key.startswith("loss")} == want
        assert "loss_not_finite" not in side.turn()
        side.expect("bye")

    with agent(tmp_path, talk) as socket, Mesh(Arrays({"w": np.zeros(2, np.float32)}), socket=socket).open() as mesh:
        if logged:
            mesh.log(loss=loss)
        mesh.step(None if logged else loss)
        mesh.step()
