//go:build linux && netns

package netlab

import (
	encoding "encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// A laptop runs the launcher in its project folder, from behind a home router.
type laptop struct {
	*Host
	project string
	servers []*Server
	env     []string
}

func newLaptop(t *testing.T, servers ...string) *laptop { return laptopIn(parallelLab(t), servers...) }

func laptopIn(l *Lab, servers ...string) *laptop {
	l.Patience = 2 * time.Minute // each host gets a copy of the agent while the other tests run
	p := &laptop{Host: l.Host("laptop", Cone)}
	p.project = filepath.Join(p.Dir, "Ada's project")
	if err := os.CopyFS(p.project, os.DirFS("testdata")); err != nil {
		l.t.Fatal(err)
	}
	for _, name := range servers {
		p.servers = append(p.servers, l.Host(name, Public).Server(p.Host))
	}
	return p
}

// A terminal is a command of the launcher, with its output in a file.
type terminal struct {
	*exec.Cmd
	file string
}

func (p *laptop) start(args ...string) terminal {
	p.t.Helper()
	out, err := os.CreateTemp(p.Dir, "terminal")
	if err != nil {
		p.t.Fatal(err)
	}
	defer out.Close()
	c := terminal{p.command(append([]string{"run"}, args...)...), out.Name()}
	c.Dir, c.Env, c.Stdout, c.Stderr = p.project, []string{"PATH=" + loginPath, "HOME=" + p.Dir}, out, out
	c.Env = append(c.Env, p.env...)
	p.do(c.Start)
	p.t.Cleanup(func() {
		if c.Process.Kill(); p.t.Failed() {
			p.t.Logf("%s:\n%s", c.Cmd, c.output())
		}
	})
	return c
}

func (p *laptop) launch(hosts string, flags ...string) terminal {
	p.t.Helper()
	return p.start(slices.Concat([]string{
		"--hosts", hosts, "--ssh-config", filepath.Join(p.Dir, "ssh_config"), "--env", "GATE=" + p.gate(),
	}, flags, []string{"--", "python3", "line.py"})...)
}

func (p *laptop) gate() string { return filepath.Join(p.Dir, "gate") }

func (c terminal) output() string {
	text, _ := os.ReadFile(c.file)
	return string(text)
}

// finish waits for a command, which must end with a code and print lines that match the patterns.
func (p *laptop) finish(c terminal, code int, patterns ...string) {
	p.t.Helper()
	defer time.AfterFunc(p.lab.Patience, func() { c.Process.Kill() }).Stop()
	if c.Wait(); c.ProcessState.ExitCode() != code {
		p.t.Fatalf("%s: %v, want code %d", c.Cmd, c.ProcessState, code)
	}
	for _, pattern := range patterns {
		if err := matches(c.output, pattern, 1)(); err != nil {
			p.t.Error(err)
		}
	}
}

func matches(text func() string, pattern string, times int) func() error {
	return func() error {
		if n := len(regexp.MustCompile("(?m)"+pattern).FindAllString(text(), -1)); n < times {
			return fmt.Errorf("%q occurs %d times, want %d, in:\n%s", pattern, n, times, text())
		}
		return nil
	}
}

// log reads the peer's output on its host, without the launcher.
func (s *Server) log() string {
	names, _ := filepath.Glob(filepath.Join(s.Home, ".starling/*/*/*/output.log"))
	text, _ := os.ReadFile(strings.Join(names, ""))
	return string(text)
}

// checkIdle checks that the servers have no process and no line in their crontabs that a run has left.
func (p *laptop) checkIdle() {
	p.t.Helper()
	p.lab.Wait("the hosts are idle", func() error {
		for _, s := range p.servers {
			if s.init == nil {
				continue
			}
			left := append(s.Processes(), s.Crontab())
			if i := slices.IndexFunc(left, regexp.MustCompile(`starling|(line|finetune|loop)\.py`).MatchString); i >= 0 {
				return fmt.Errorf("%s has %s", s.Name, left[i])
			}
		}
		return nil
	})
}

func TestLauncherAndHostsDie(t *testing.T) {
	p := newLaptop(t, "gpu1", "gpu2", "gpu3")
	l, first, withCron, withoutCron := p.lab, p.servers[0], p.servers[1], p.servers[2]
	const ownLine = "0 0 29 2 * true\n"
	withCron.append("spool/cron/crontabs/root", ownLine)
	withoutCron.NoCron = true
	withoutCron.AdmitOnlySSH()
	for _, s := range p.servers {
		s.Setup = "if PATH=" + loginPath + " command -v go; then echo the host has Go >&2; exit 1; fi"
		s.Boot()
	}

	launcher := p.launch("gpu1,gpu2,gpu3")
	l.Wait("the run is held", matches(launcher.output, `^gpu1 +\| held at step`, 1))
	p.checkDashboard(launcher)
	p.checkKeyIsSecret()
	launcher.Process.Kill()
	launcher.Wait()

	withCron.Kill()
	l.Wait("the others notice the dead host", matches(first.log, `^left +gpu2`, 1))
	l.Wait("they train on", matches(first.log, `^held`, strings.Count(first.log(), "held")+2))
	withCron.Boot()
	l.Wait("the host rejoins without the launcher", matches(first.log, `^joined +gpu2`, 2))

	withoutCron.Kill()
	attached := p.start("attach")
	l.Wait("the launcher names the dead host", matches(attached.output, `^gpu3 +unreachable`, 1))
	withoutCron.Boot()
	l.Wait("the launcher starts its peer again", matches(attached.output, `^gpu3 +training`, 1))
	l.Wait("it rejoins", matches(withoutCron.log, `^joined +gpu1`, 2))

	p.append("gate", "")
	p.finish(attached, 0, `^finished +gpu1, gpu2, gpu3$`, `^model +model.safetensors .*the same on all peers$`)
	checkLine(t, filepath.Join(p.project, "model.safetensors"))
	if kept, _ := os.ReadFile(filepath.Join(p.project, ".starling/logs/gpu2.log")); string(kept) != withCron.log() {
		t.Errorf("the launcher's copy of the output differs from the host's:\n%s", kept)
	}
	if p.checkIdle(); !strings.HasSuffix(withCron.Crontab(), ownLine) {
		t.Errorf("the user's crontab has become %q", withCron.Crontab())
	}
}

func (p *laptop) checkDashboard(launcher terminal) {
	p.t.Helper()
	url := regexp.MustCompile(`(?m)^dashboard +(\S+)`).FindStringSubmatch(launcher.output())
	if url == nil {
		p.t.Fatal("the launcher has printed no dashboard")
	}
	p.lab.Wait("the dashboard shows all peers", matches(func() string {
		response, err := p.client.Get(url[1] + "/api/v1/state")
		if err != nil {
			return err.Error()
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		return string(text)
	}, `"name": ?"gpu[23]"`, 2))
}

func (p *laptop) checkKeyIsSecret() {
	p.t.Helper()
	var run struct{ Key string }
	if err := json.Unmarshal(p.read("Ada's project/.starling/run.json"), &run); err != nil || run.Key == "" {
		p.t.Fatalf("the record has no key: %v", err)
	}
	names, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, name := range names {
		if text, _ := os.ReadFile(name); strings.Contains(string(text), run.Key) {
			p.t.Errorf("the run key is in the command line %q", text)
		}
	}
}

// checkLine checks that a model has the weights that line.py learns, which begin at 0.
func checkLine(t *testing.T, name string) {
	t.Helper()
	file, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	end := 8 + encoding.LittleEndian.Uint64(file)
	var header struct{ W struct{ Dtype string } }
	var weights [8]float32
	_, err = encoding.Decode(file[end:], encoding.LittleEndian, &weights)
	if err = errors.Join(err, json.Unmarshal(file[8:end], &header)); err != nil || header.W.Dtype != "F32" {
		t.Fatalf("the model has the header %s: %v", file[8:end], err)
	}
	for i, w := range weights {
		if !(math.Abs(float64(w)-float64(i)) < 0.05) {
			t.Fatalf("the model is %v, want the numbers from 0 to 7", weights)
		}
	}
}

func TestLauncherNamesBadHosts(t *testing.T) {
	p := newLaptop(t, "down", "rekeyed", "other-cpu", "full", "no-python", "good")
	rekeyed, other, full, noPython := p.servers[1], p.servers[2], p.servers[3], p.servers[4]
	rekeyed.NewHostKey()
	other.Wrapper = "linux32"
	full.Setup = fmt.Sprintf("mount -t tmpfs -o size=1m home '%s'", full.Home)
	noPython.Setup = `for p in /usr/bin/python3*; do mount --bind /dev/null "$p"; done`
	for _, s := range p.servers[1:] {
		s.Boot()
	}
	p.finish(p.launch("down,rekeyed,other-cpu,full,good"), 2,
		`^  down: it does not answer .*Connection refused.*ssh -F \S+ down works$`,
		`^  rekeyed: its host key has changed.*fingerprint`,
		`^  other-cpu: its system is "linux/\w+", and this program is for linux/.*--agent$`,
		`^  full: its disk is full.*--dir$`)
	p.checkIdle()

	p.append("Ada's project/line.py", "import a_missing_package\n")
	p.finish(p.launch("no-python,good"), 2,
		`^  no-python: it has no program python3.*--venv$`,
		`^  good: /usr/bin/python3 cannot import a_missing_package \(for line.py\).*--venv$`)
	p.checkIdle()
}

// TestLauncherAddsAHost begins on loopback, so the laptop's peer must move to an address that leads to the new host.
func TestLauncherAddsAHost(t *testing.T) {
	p := newLaptop(t, "cloud")
	p.servers[0].Boot()
	launcher := p.launch("localhost")
	t.Cleanup(func() { p.finish(p.start("stop"), 0) })
	p.lab.Wait("the run is held", matches(launcher.output, `^localhost +\| held at step`, 1))
	p.finish(p.start("add", "cloud"), 0, `^restarting`, `^checked +cloud: Python 3`)
	p.lab.Wait("the new host has joined", matches(p.servers[0].log, `^joined +localhost`, 1))
	p.lab.Wait("it continues at the run's step", matches(p.servers[0].log, `^held`, 1))
	p.append("gate", "")
	p.finish(launcher, 0, `^finished +localhost, cloud$`, `the same on all peers$`)
	checkLine(t, filepath.Join(p.project, "model.safetensors"))
	p.checkIdle()
}
