package launcher

// This file puts an agent of the launcher's version on a host.

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"path"
	"runtime"
	"slices"
	"strings"

	"github.com/starling-ml/starling/internal/build"
	"github.com/starling-ml/starling/internal/subprocess"
)

// probeScript reads the folder of agents and a Python environment. It prints the host's system, a volume that outlasts
// its home, the agents that it has, and the first starling that the user has installed there. Each line begins
// with a word that no start-up file prints.
const probeScript = `cd; IFS= read -r dir; IFS= read -r venv; echo; echo "starling-system $(uname -sm)"; ` +
	`{ [ "$RUNPOD_POD_ID" ] || [ -e /etc/rp_environment ]; } && [ -w /workspace ] && ` +
	`echo starling-volume /workspace/.starling; ` +
	`for agent in "$dir"/*/starling; do [ -x "$agent" ] && echo "starling-agent $agent"; done; ` +
	`for own in "$venv/bin/starling" "$(command -v starling)" .local/bin/starling; do ` +
	`[ -x "$own" ] && echo "starling-own $own" && echo "starling-version $("$own" --version)" && break; done; true`

// uploadScript reads a folder, and stores the rest of its input there as the agent. gzip detects a truncated copy.
const uploadScript = `cd; IFS= read -r dir; umask 077; mkdir -p "$dir" && part=$(mktemp "$dir/part.XXXXXX") && ` +
	`gzip -dc > "$part" && chmod 700 "$part" && mv -f "$part" "$dir/starling" && exit; rm -f "$part"; exit 1`

// systems translates the words of uname.
var systems = strings.NewReplacer(
	" ", "/", "Linux", "linux", "Darwin", "darwin", "x86_64", "amd64", "aarch64", "arm64")

// probe returns the lines of probeScript by their first words.
func (r *Run) probe(ctx context.Context, h Host) (map[string][]string, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	cmd, out := r.ssh(ctx, h.Destination, probeScript), &tail{}
	cmd.Stdin, cmd.Stdout = strings.NewReader(h.dir()+"agents\n"+strings.TrimPrefix(h.Venv, "~/")+"\n"), out
	err := cmd.Run()
	hasLoggedIn := err == nil || cmd.ProcessState.ExitCode() > 0 && cmd.ProcessState.ExitCode() != sshFailed
	if hasLoggedIn && !strings.Contains(out.String(), "starling-system ") {
		return nil, fmt.Errorf("it runs no commands of sh, and answers %q: if it is a gateway, use the address and port of "+
			"the machine's own sshd", subprocess.LastLines(fmt.Sprintf("%s\n%s", out, cmd.Stderr), 3))
	}
	if err != nil {
		return nil, r.explain(cmd, h.Destination, err)
	}
	found := map[string][]string{}
	for line := range strings.Lines(out.String()) {
		word, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		found[word] = append(found[word], value)
	}
	return found, nil
}

// install sets the Program and Volume of a peer that ssh reaches, and copies an agent to its host if necessary.
func (l *Launcher) install(ctx context.Context, r *Run, p *Peer, have agents) error {
	if p.local() {
		return nil
	}
	var found map[string][]string
	if err := l.withLogin(ctx, r, p.Destination, func() (err error) {
		found, err = r.probe(ctx, p.Host)
		return err
	}); err != nil {
		return err
	}
	if isNew := p.Endpoint.ID == ""; isNew && p.Dir == "" {
		p.Volume = strings.Join(found["starling-volume"], "")
	}
	program, err := l.provideAgent(ctx, r, p.Host, found, have)
	if err == nil {
		p.Program = program
	}
	return err
}

func (l *Launcher) provideAgent(
	ctx context.Context, r *Run, h Host, found map[string][]string, have agents,
) (string, error) {
	system := systems.Replace(strings.Join(found["starling-system"], ""))
	if a, ok := have[system]; ok {
		hash, err := a.hash()
		if err != nil {
			return "", err
		}
		program := h.dir() + "agents/" + hash + "/starling"
		if slices.Contains(found["starling-agent"], program) {
			return program, nil
		}
		l.Say("copying", "starling to %s", h.Destination)
		return program, r.upload(ctx, h.Destination, a, program)
	}
	own, version := strings.Join(found["starling-own"], ""), strings.Join(found["starling-version"], "")
	if own != "" && slices.Contains(strings.Fields(version), build.Version) {
		if !path.IsAbs(own) {
			own = "./" + own
		}
		return own, nil
	}
	problem := fmt.Sprintf("its system is %q, and this program is for %s/%s", system, runtime.GOOS, runtime.GOARCH)
	if own != "" {
		problem += fmt.Sprintf("; its own %s is %q", own, version)
	}
	return "", fmt.Errorf("%s: install starling-mesh %s there, or pass the program for that system with --agent",
		problem, build.Version)
}

func (r *Run) upload(ctx context.Context, destination string, a agent, program string) error {
	content, err := a.compressed()
	if err != nil {
		return err
	}
	cmd := r.ssh(ctx, destination, uploadScript)
	cmd.Stdin = io.MultiReader(strings.NewReader(strings.TrimSuffix(program, "/starling")+"\n"), bytes.NewReader(content))
	return r.inTurn(ctx, destination, func() error {
		if err := cmd.Run(); err != nil {
			return r.explain(cmd, destination, err)
		}
		return nil
	})
}
