"""A real Jupyter kernel that starts its own agent."""

import os
import re
import sys

import pytest
from jupyter_client.manager import KernelManager
from mesh import PATIENCE
from started import LOOPBACK, Script, agents, await_no_agent, saved_steps

START = "import starling; run = starling.start('lab', min_peers=2)"
TRAIN = """
import time, numpy as np
model = {"w": np.zeros(4, np.float32)}
with starling.session(model) as mesh:
    print(f"begins at {mesh.steps};")
    for _ in starling.steps(%d):
        model["w"] -= 0.5
        time.sleep(0.005)
        mesh.step(1.0)
print(f"ends with {model['w'].tolist()}")
"""


class Notebook:
    def __init__(self, folder, env):
        self.kernel = KernelManager(transport="ipc", connection_file=str(folder / "kernel.json"))
        self.kernel.kernel_spec.argv[0] = sys.executable
        self.kernel.start_kernel(cwd=folder, env=env)
        self.client = self.kernel.client()
        self.client.start_channels()
        self.client.wait_for_ready(PATIENCE)

    def run(self, code, when=None, then=None):
        """Return what a cell shows. Once it has shown the text when, call then."""
        shown = ""

        def show(message):
            nonlocal shown, when
            content = message["content"]
            shown += content.get("text", "") + (
                f"{content['ename']}: {content['evalue']}" if "ename" in content else ""
            )
            if when and when in shown:
                when = None
                then()

        self.client.execute_interactive(code, output_hook=show, timeout=PATIENCE, stop_on_error=False)
        return shown


@pytest.fixture
def notebook(tmp_path):
    notebook = Notebook(tmp_path, {**os.environ, **LOOPBACK, "IPYTHONDIR": str(tmp_path / "ipython")})
    yield notebook
    notebook.client.stop_channels()
    notebook.kernel.shutdown_kernel()
    await_no_agent(tmp_path)


@pytest.mark.long
def test_a_kernel_trains_with_a_second_peer(notebook, tmp_path):
    invitation = re.findall(r'invitation="(.*)"', notebook.run(START))[0]
    (agent,) = agents(tmp_path)
    assert invitation in notebook.run(START)
    assert "KeyboardInterrupt" in notebook.run(TRAIN % 200, "for 2 peers", notebook.kernel.interrupt_kernel)

    env = {**os.environ, **LOOPBACK, "STARLING_JOIN": invitation, "PAUSE": "0.005"}
    second = Script(tmp_path, 200, "-", env=env)
    try:
        ending = re.findall("ends with .*", notebook.run(TRAIN % 200))
        assert ending == re.findall("ends with .*", second.output())
    finally:
        second.kill()
    assert -100 < float(re.findall(r"\[(.*?),", ending[0])[0]) < 200  # neither peer's result alone
    assert list(agents(tmp_path)) == [agent]

    # The cell runs again, and fails. The kernel is then killed.
    last = int(re.findall(r"steps: (\d+)", notebook.run("print('steps:', mesh.steps)"))[0]) + 10
    shown = notebook.run(TRAIN.replace("mesh.step(1.0)", f"mesh.step(1.0); assert mesh.steps < {last}") % 1000)
    assert "continues from the earlier model" in shown and "AssertionError" in shown
    notebook.kernel.restart_kernel(now=True)
    notebook.client.wait_for_ready(PATIENCE)
    notebook.run("import starling; starling.start('lab')")
    assert saved_steps(tmp_path, "lab") == last
    assert f"begins at {last};" in notebook.run(TRAIN % 0)
