"""The notes of a script's writes, from which the launcher delivers its files."""

import os
import pathlib
import subprocess
import sys

STARTUP = pathlib.Path(__file__).parents[1] / "starling/_startup"

SCRIPT = """
import os, shutil
open("large", "a").write(" new")
open("plots/loss", "w")
shutil.rmtree("plots")
open(os.path.expanduser("~/.netrc"), "w")
open(os.path.expanduser("~/scores"), "w")
open(os.path.expanduser("~/large")).read()
"""


def test_writes_are_noted_and_never_reach_a_linked_file_of_the_user(tmp_path):
    home = tmp_path.resolve()
    copy, records = home / ".starling/peers/a/project", home / ".starling/peers/a/run"
    copy.mkdir(parents=True)
    records.mkdir()
    (records / "folders").write_text("data\0plots")
    (home / "large").write_text("old")
    (copy / "large").symlink_to(home / "large")
    variables = {"HOME": home, "PYTHONPATH": STARTUP, "STARLING_COPY": copy, "STARLING_RECORDS": records}
    variables |= {"STARLING_SOCKET": "unused", "STARLING_ATTACH": "python"}
    subprocess.run([sys.executable, "-c", SCRIPT], cwd=copy, env=variables, check=True)
    assert (home / "large").read_text() == "old"
    assert (copy / "large").read_text() == "old new"
    assert os.listdir(copy) == ["large"]
    notes = set((records / "writes").read_text().split("\0"))
    assert {"append large", "write plots/loss", "clear plots"} <= notes
    assert {note for note in notes if str(home) in note} == {f"write {home}/scores"}
