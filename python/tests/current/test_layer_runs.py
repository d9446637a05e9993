"""Unedited scripts on real peers that keep only some layers."""

import re
import subprocess

import layered
import pytest
from launched import alone, launch, results
from safetensors.torch import load_file

pytestmark = pytest.mark.slow
SHARED = "--set=train.batches=shared --set=train.min_bits=32"  # however busy the machine is


@pytest.fixture(scope="module")
def llama(tmp_path_factory):
    return layered.create(tmp_path_factory.mktemp("layers"))


def assert_lone(folder, command, peers=2, tolerance=1e-5):
    expected = alone(folder, command)
    assert len(results(folder)) == peers
    for peer in results(folder):
        assert peer["weights"] == pytest.approx(expected["weights"], abs=tolerance)
        assert peer["losses"] == pytest.approx(expected["losses"], abs=tolerance)


@pytest.mark.long
def test_a_peer_with_a_limit_runs_out_of_memory_beside_a_whole_one(llama, tmp_path):
    flags = f"--peers=2 --memory=peer-2={layered.limit_for(llama, 2)}B {SHARED}"
    output = launch(tmp_path, f"adapter.py {llama} short", flags)
    lines = re.findall(r"(?m)^memory +(\S+) has (\d) of 6 layers on its device; peak .*B, reading for \d+ % ", output)
    assert lines[-1] == ("peer-2", "1") and {name for name, _ in lines} == {"peer-2"}, output
    assert "method     exact" in output and "warning" not in output, output
    assert_lone(tmp_path, f"adapter.py {llama}")
    merged, expected = (
        load_file(each / "merged/model.safetensors") for each in (tmp_path, tmp_path / ".starling/alone")
    )
    assert merged.keys() == expected.keys() and all(t.allclose(expected[name], atol=1e-5) for name, t in merged.items())


@pytest.mark.long
@pytest.mark.parametrize("script", ["adapter_loop.py {}", "adapter.py {} compiled"])
def test_other_loops(llama, tmp_path, script):
    output = launch(tmp_path, script.format(llama), f"--peers=2 --memory={layered.limit_for(llama, 1)}B {SHARED}")
    assert "peer-1 has 1 of 6 layers" in output and "method     exact" in output and "warning" not in output, output
    assert_lone(tmp_path, script.format(llama))


@pytest.mark.long
def test_a_plain_loop_that_runs_out_of_memory_starts_again_with_fewer_layers(llama, tmp_path):
    output = launch(
        tmp_path, f"adapter_loop.py {llama} short", f"--peers=2 {SHARED} --set=worker.restarts=1", traces=True
    )
    assert "peer-2 has 3 of 6 layers" in output, output
    assert_lone(tmp_path, f"adapter_loop.py {llama}")


@pytest.mark.long
def test_one_host_resumes_from_its_cache_and_clean_removes_that(tmp_path):
    path, project = layered.create(tmp_path), tmp_path / "project"
    project.mkdir()
    command = f"adapter.py {path} 4bit dies"
    flags = f"--peers=1 --memory={layered.limit_for(path, 1, bits='4')}B --set=worker.restarts=1"
    output = launch(project, command, f"{flags} --set=checkpoint.every=1ms")
    assert "it starts again" in output and ".layers" not in output, output
    written = [file.stat().st_mtime for file in project.glob(".starling/peers/.layers/*.safetensors")]
    assert len(written) == 35 and max(written) <= (tmp_path / "died").stat().st_mtime
    assert_lone(project, command, peers=1)
    subprocess.run(["starling", "run", "clean"], cwd=project, check=True)
    assert not (project / ".starling/peers").exists()


@pytest.mark.long
@pytest.mark.parametrize(
    ("words", "memory", "message"),
    [("full", "600kB", "only frozen layers can be read"), ("", "100kB", "give this peer --memory 380.2kB or more")],
)
def test_a_refusal_reaches_the_user(llama, tmp_path, words, memory, message):
    assert message in launch(tmp_path, f"adapter.py {llama} {words}", f"--peers=1 --memory={memory}", code=6)
