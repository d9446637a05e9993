//go:build unix

package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// shell runs command lines in a folder with a space in its name. The program is not on its PATH.
type shell struct {
	t   *testing.T
	dir string
}

// typed is how the user of a shell starts the program.
const typed = "'./my bin/starling'"

func newShell(t *testing.T) shell {
	t.Helper()
	s := shell{t, filepath.Join(t.TempDir(), "my lab")}
	bin := filepath.Join(s.dir, "my bin")
	program, err := exec.LookPath("starling") // installed by TestMain
	if err := errors.Join(err, os.MkdirAll(bin, 0o700), os.Symlink(program, filepath.Join(bin, "starling"))); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s shell) command(line string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), "sh", "-c", "exec "+line)
	cmd.Dir = s.dir
	cmd.Env = append(cmd.Environ(), "PATH="+s.dir, "STARLING_NETWORK__DISCOVERY__MDNS=false",
		"STARLING_NETWORK__LISTEN=[/ip4/127.0.0.1/tcp/0]")
	return cmd
}

// run runs a line, checks its exit code and that its output has some text, and returns the output.
func (s shell) run(line string, code int, text string) string {
	s.t.Helper()
	cmd := s.command(line)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), text) {
		s.t.Fatalf("%s: %v, want exit code %d and %q in\n%s", line, err, code, text, out)
	}
	return string(out)
}

// start starts a line and returns its messages up to the first with some text.
func (s shell) start(line, text string) (*exec.Cmd, string, *bufio.Scanner) {
	s.t.Helper()
	cmd := s.command(line)
	stderr, err := cmd.StderrPipe()
	if err := errors.Join(err, cmd.Start()); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = cmd.Wait() }) // the test's context has killed it
	lines := bufio.NewScanner(stderr)
	await(s.t, lines, text)
	return cmd, lines.Text(), lines
}

// hint returns the command in out that begins with a subcommand, up to the end of its line.
func (s shell) hint(out, subcommand string) string {
	s.t.Helper()
	line := regexp.MustCompile(regexp.QuoteMeta(typed+" "+subcommand) + `.*`).FindString(out)
	if line == "" {
		s.t.Fatalf("no hint at %s in\n%s", subcommand, out)
	}
	return line
}

func (s shell) write(name, text string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// blankDigit returns a table with one image of the built-in task.
func blankDigit() string {
	var columns []string
	for i := range 64 {
		columns = append(columns, fmt.Sprint("x", i))
	}
	return strings.Join(columns, ",") + "\n" + strings.Repeat("0,", 63) + "0\n"
}

// awaitFiles waits until a pattern matches at least n files in the shell's folder.
func (s shell) awaitFiles(pattern string, n int) {
	s.t.Helper()
	testkit.Eventually(s.t, pattern, func() bool {
		found, _ := fs.Glob(os.DirFS(s.dir), pattern) // the pattern is valid
		return len(found) >= n
	})
}

func TestPastedHintsOfAnAgent(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	for _, file := range []string{"agent.yaml", "other.yaml", `'Ann'\''s $run (2).yaml'`} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			s := newShell(t)
			made := s.run(typed+" init lab --port 0 -f "+file, exitOK, "")
			absent := s.run(typed+" status -f "+file, exitFailed, "none has recorded its address")
			s.run(strings.Replace(s.hint(made, "exec"), "python3", "no-python", 1), exitWorker, "no-python")
			up := s.hint(absent, "up") + " --recipe quorum --set worker.compute.step=5ms --set 'name=my pc'" +
				" --set train.eval_every=50ms"
			agent, line, lines := s.start(up, "status ")
			s.run(s.hint(line, "status"), exitOK, "my pc")
			invite := s.hint(made, "invite") + " --set train.recipe=quorum --address " + somePeer
			if out := s.run(invite, exitOK, "replace the first word"); !strings.HasPrefix(out, "starling join ") {
				t.Errorf("the line for another machine names this one's program:\n%s", out)
			}
			await(t, lines, "eval ")
			if err := agent.Process.Signal(os.Interrupt); err != nil {
				t.Fatal(err)
			}
			await(t, lines, "predict ")
			s.write("ROWS.csv", blankDigit())
			s.run(s.hint(lines.Text(), "model predict"), exitOK, "")
			await(t, lines, "resume ")
			if err := agent.Wait(); err != nil {
				t.Fatal(err)
			}
			s.run(s.hint(lines.Text(), "up")+" --set train.stop.steps=1", exitOK, "recipe     quorum")
			s.run(s.hint(absent, "up")+" --set train.stop.steps=1", exitOK, "run        lab")
			s.run(typed+" status -f "+file, exitFailed, "none has recorded its address")
		})
	}
}

func TestPastedHintsOfATestnet(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	s := newShell(t)
	const short = " --set train.stop.time=100ms -o 'my runs'"
	s.run(s.hint(s.run(typed+" testnet init 'my net.yaml'", exitOK, ""), "testnet run")+short+" --set expect=[]",
		exitOK, "my net")

	const sweep = ` --set "description=Ann's" --set 'sweep={peers.defaults.link: [{up: 8Mbit/s, latency: 1ms}]}'`
	failed := s.run(typed+" testnet run ring-8"+sweep+short, exitExpectation, "FAILED")
	s.run(s.hint(failed, "testnet run"), exitExpectation, "files  my runs/")

	out := s.run(typed+" testnet run ring-8"+short, exitExpectation, "")
	s.run(s.hint(out, "report")+" --brief", exitOK, "(1 run")

	job, _, lines := s.start(typed+" testnet run ring-8 --set train.stop.time=10h --seed 3 -o 'my runs'", "ring-8")
	s.awaitFiles("my runs/*/config.yaml", 5)
	if err := job.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	await(t, lines, "resume ")
	s.start(s.hint(lines.Text(), "testnet run"), "ring-8  1 run")
}

func TestPastedHintOfAKilledJob(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	s := newShell(t)
	s.run(typed+" testnet init 'my net.yaml'", exitOK, "")
	const run = " testnet run 'my net.yaml' --set train.stop.time=10h --seed 3 --only dpsgd"
	job, headline, _ := s.start(typed+run, "1 run")
	s.awaitFiles("runs/*/meta.json", 1)
	kill := func(job *exec.Cmd) {
		if err := job.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		_ = job.Wait() // reports the signal
	}
	kill(job)
	job, _, _ = s.start(s.hint(s.run(typed+" report runs --brief", exitOK, "was killed"), "testnet run"), headline)
	kill(job)

	below := shell{t, filepath.Join(s.dir, "runs")}
	out := below.run("../"+typed+" report . --brief", exitOK, "resume  cd ")
	line := regexp.MustCompile(`resume  (.*) && (.*)`).FindStringSubmatch(out)
	below.start("/bin/sh -c "+hint.Quote(line[1]+" && exec "+line[2]), headline)
}

func TestStatusOfAnAgentThatWaitsForItsScript(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	s := newShell(t)
	s.run(typed+" init lab --port 0", exitOK, "")
	s.start(typed+" up --set worker.kind=attach", "trainer ")
	s.run(typed+" status", exitFailed, "only after its script has declared the model")
}

func TestPastedHintOfAnAgentThatCannotRecordItsAddress(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	s := newShell(t)
	s.run(typed+" init lab --port 0", exitOK, "")
	if err := os.Mkdir(filepath.Join(s.dir, "agent.key.address"), 0o700); err != nil { // permissions do not stop root
		t.Fatal(err)
	}
	_, line, _ := s.start(typed+" up --set worker.compute.step=5ms", "in a terminal")
	s.run(s.hint(line, "status"), exitOK, "this agent")
}

func TestPastedHintsOfMistakes(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	s := newShell(t)
	for mistake, next := range map[string]string{
		"version --colour": "version --help", "topology gen ring": "topology gen", "testnet run nowhere": "testnet list",
		"testnet check ring-8 --set colour=1": "config schema",
	} {
		s.run(s.hint(s.run(typed+" "+mistake, exitUsage, ""), next), exitOK, "")
	}
	s.run(s.hint(s.run(typed+" config schema", exitOK, ""), "config schema testnet"), exitOK, `"$schema"`)
}

func TestStatusIgnoresAnotherAgentAtTheRecordedAddress(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	s := newShell(t)
	s.run(typed+" init first -f a.yaml", exitOK, "")
	s.run(typed+" init second -f b.yaml --port 0", exitOK, "")
	const slow = " --set worker.compute.step=50ms"
	a, line, _ := s.start(typed+" up -f a.yaml --http 127.0.0.1:0"+slow, "status ")
	addr := strings.TrimPrefix(strings.Fields(line)[1], "http://")
	s.run(typed+" status -f a.yaml", exitOK, "run        first")
	s.run(typed+" doctor -f a.yaml", exitOK, "reachable ")
	if err := a.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = a.Wait() // killed

	const anyPort = " -f a.yaml --set observe.http=127.0.0.1:0" // so that nothing asks at the default port
	s.run(typed+" status"+anyPort, exitFailed, "the agent that wrote a.key.address was killed")
	s.start(typed+" up -f b.yaml --http "+addr+slow, "status ")
	s.run(typed+" status"+anyPort, exitFailed, "another agent now serves at "+addr)
	s.run(typed+" doctor"+anyPort, exitOK, "checking from the configuration")
	s.run(typed+" invite"+anyPort, exitFailed, "another agent now serves at "+addr)
	s.run(typed+" status -f b.yaml", exitOK, "run        second")
	s.run(typed+" status -f a.yaml --set observe.http="+addr, exitOK, "run        second")
}
