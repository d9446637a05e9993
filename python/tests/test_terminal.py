"""A script that reads the terminal, under an agent that an interactive shell has started."""

from __future__ import annotations

import fcntl
import os
import re
import select
import shlex
import shutil
import signal
import subprocess
import sys
import termios
import time
from contextlib import suppress

import pytest
from mesh import APART, SCRIPTS

pytestmark = [
    pytest.mark.skipif(not shutil.which("starling"), reason="the program starling is not on the PATH"),
    pytest.mark.slow,
]

CTRL_C, CTRL_Z = "\x03", "\x1a"
ASK = "show('got', input('name? '))"
ASKED = r"name\? (?!')"  # the agent also prints the statement


def control_terminal():
    fcntl.ioctl(0, termios.TIOCSCTTY, 0)
    for ignorable in signal.SIGINT, signal.SIGHUP, signal.SIGTSTP, signal.SIGTTIN, signal.SIGTTOU:
        signal.signal(ignorable, signal.SIG_DFL)


class Shell:
    """A shell with job control in a pseudoterminal."""

    def __init__(self, folder):
        self.folder, self.text, self._seen, self.running = folder, "", 0, False
        self.screen, terminal = os.openpty()
        self.process = subprocess.Popen(
            ["sh", "-i"],
            cwd=folder,
            env={**os.environ, "PS1": "shell> ", "ENV": "", "TERM": "xterm", "HOME": str(folder)},
            **dict.fromkeys(["stdin", "stdout", "stderr"], terminal),
            start_new_session=True,
            preexec_fn=control_terminal,  # noqa: PLW1509
        )
        os.close(terminal)

    def type(self, keys):
        os.write(self.screen, keys.encode())

    def expect(self, pattern):
        """Wait for output after the previous match, and return the pattern's last group."""
        deadline = time.monotonic() + 60
        while not (found := re.compile(pattern).search(self.text, self._seen)):
            assert select.select([self.screen], [], [], max(0, deadline - time.monotonic()))[0], self.text
            self.text += os.read(self.screen, 4096).decode()
        self._seen = found.end()
        return found[found.lastindex or 0]

    def start(self, statement, *settings, line="{}"):
        """Type a command line, in which {} runs asks.py."""
        flags = [word for setting in ("checkpoint.every=1h", *settings) for word in ("--set", setting)]
        command = ["starling", "exec", *APART, *flags, "--", sys.executable, str(SCRIPTS / "asks.py"), statement]
        (self.folder / "run").write_text("echo $$ >pid; exec " + shlex.join(command))
        self.type(line.format("sh run") + "\n")
        self.running = True

    def status(self):
        """Wait for the end of the foreground job, and return its exit status."""
        self.expect("shell> ")
        self.type("echo status $?\n")
        status = int(self.expect(r"status (\d+)\s"))
        self.running = status == 128 + signal.SIGTSTP
        return status

    def interrupt(self):
        """Stop the agent with Ctrl-C, and check that only the agent got it."""
        self.expect('trains "on"')
        self.type(CTRL_C)
        end = self.expect(r"ends at (\[.*\])")
        assert self.status() == 0, self.text
        return end

    def resume(self):
        """Return the step, the weight and the optimizer's count of the last checkpoint."""
        self.start("sys.exit()")
        start = self.expect(r"starts from (\[.*\])")
        assert self.status() == 0, self.text
        return start


@pytest.fixture
def shell(tmp_path):
    subprocess.run(["starling", "agent", "init", "test", "--port", "0"], cwd=tmp_path, check=True, capture_output=True)
    shell = Shell(tmp_path)
    try:
        shell.expect("shell> ")
        yield shell
    finally:
        with suppress(OSError):  # an agent that a failed test has left
            if shell.running:
                os.kill(int((tmp_path / "pid").read_text()), signal.SIGKILL)
        os.close(shell.screen)
        shell.process.kill()
        shell.process.wait()


@pytest.mark.parametrize(
    ("statement", "prompt", "keys", "line"),
    [
        (ASK, ASKED, "Ada\n", "{}"),
        ("import readline; " + ASK, ASKED, "da\x01A\n", "{}"),  # Ctrl-A moves to the start of the line
        ("breakpoint()", r"\(Pdb\) ", "show('got', 'A' + 'da')\ncontinue\n", "{}"),
        ("show('got', getpass.getpass())", "Password: ", "Ada\n", "{}"),
        ("show('got', input() + getpass.getpass())", "Password: ", "da\n", "echo A | {}"),
    ],
    ids=["input", "readline", "breakpoint", "getpass", "pipe"],
)
def test_a_script_gets_its_answer(shell, statement, prompt, keys, line):
    shell.start(statement, line=line)
    shell.expect(prompt)
    shell.type(keys)
    shell.expect('got "Ada"')
    assert "Password: Ada" not in shell.text
    assert shell.interrupt() == shell.resume()


def test_a_script_that_never_reads_leaves_the_input_to_the_shell(shell):
    shell.start("show('foreground', os.tcgetpgrp(0) == os.getpgid(os.getppid()))", "train.stop.steps=50")
    shell.type("echo typed $((20 + 22))\n")
    assert shell.expect(r"foreground (\w+)\s") == "true"
    shell.expect("typed 42")
    shell.running = False


@pytest.mark.parametrize("recipe", ["auto", "trickle"])
def test_ctrl_c_at_a_prompt_saves_the_run(shell, recipe):
    shell.start(ASK, f"train.recipe={recipe}")
    script, deadline = int(shell.expect(r"process (\d+)\s")), time.monotonic() + 60
    while os.tcgetpgrp(shell.screen) != script:  # until it reads
        assert time.monotonic() < deadline
        time.sleep(0.01)
    shell.type(CTRL_C)
    assert shell.status() == 0, shell.text
    assert "starts again" not in shell.text
    shell.start("sys.exit()", f"train.recipe={recipe}")
    shell.expect(r"starts from \[3, 3, 3\]")
    assert shell.status() == 0, shell.text


def test_a_restarted_script_reads_with_the_echo_on(shell):
    shell.start(f"{ASK} if os.path.exists('asked') else (open('asked', 'w'), getpass.getpass())")
    # The prompt goes straight to the terminal, and may overtake the relayed output.
    script = int(shell.expect(r"(?s)(?=.*Password: ).*?process (\d+)\s"))
    os.kill(script, signal.SIGKILL)
    shell.expect(ASKED)
    shell.type("Ada\n")
    shell.expect(r'(?s)Ada\r\n.*got "Ada"')
    shell.interrupt()


def test_an_agent_in_the_background_runs_while_its_script_waits(shell):
    shell.start(ASK, line="{} &")
    shell.expect("waits for the terminal")
    shell.type("jobs\n")
    assert shell.expect("Running|Stopped") == "Running"
    shell.type("fg\nAda\n")
    shell.expect('got "Ada"')
    shell.interrupt()


def test_ctrl_z_at_a_prompt_suspends_the_job(shell):
    shell.start("show('got', getpass.getpass())")
    shell.expect("Password: ")
    shell.type(CTRL_Z)
    assert shell.status() == 128 + signal.SIGTSTP
    shell.type("fg\nAda\n")
    shell.expect('got "Ada"')
    shell.interrupt()


def test_the_agent_names_a_prompt_as_the_cause_of_a_wait(shell):
    shell.start(ASK, "worker.timeout=6s", "worker.restarts=0")
    shell.expect(r"\r\n.*it may wait for your answer")
    assert "name? \r\x1b[J" not in shell.text  # no progress line has erased the prompt
    shell.expect("worker.timeout, perhaps at a prompt")
    assert shell.status() == 6
