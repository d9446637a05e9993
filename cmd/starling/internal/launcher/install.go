package launcher

// This file puts an agent of the launcher's version on a host.

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"debug/buildinfo"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/starling-ml/starling/internal/build"
)

// probeScript reads the folder of agents and a Python environment. It prints the host's system, the agents that it
// has, and the first starling that the user has installed there, each after a word that no start-up file prints.
const probeScript = `cd; IFS= read -r dir; IFS= read -r venv; echo; echo "starling-system $(uname -sm)"; ` +
	`for agent in "$dir"/*/starling; do [ -x "$agent" ] && echo "starling-agent $agent"; done; ` +
	`for own in "$venv/bin/starling" "$(command -v starling)" .local/bin/starling; do ` +
	`[ -x "$own" ] && echo "starling-own $own" && echo "starling-version $("$own" --version)" && break; done; true`

// uploadScript reads a folder, and stores the rest of its input there as the agent. gzip detects a truncated copy.
const uploadScript = `cd; IFS= read -r dir; umask 077; mkdir -p "$dir" && part=$(mktemp "$dir/part.XXXXXX") && ` +
	`gzip -dc > "$part" && chmod 700 "$part" && mv -f "$part" "$dir/starling" && exit; rm -f "$part"; exit 1`

// systems translates the words of uname.
var systems = strings.NewReplacer(
	" ", "/", "Linux", "linux", "Darwin", "darwin", "x86_64", "amd64", "aarch64", "arm64")

// agents maps a system, such as linux/amd64, to a program on this machine.
type agents map[string]agent

// An agent reads its file once for all hosts, and only if one of them needs that.
type agent struct {
	hash       func() (string, error)
	compressed func() ([]byte, error)
}

// findAgents returns this program and the given ones, which take precedence.
func findAgents(files []string) (agents, error) {
	own, err := os.Executable()
	if err != nil {
		return nil, err
	}
	found := agents{}
	for i, file := range append([]string{own}, files...) {
		system := runtime.GOOS + "/" + runtime.GOARCH
		if i > 0 {
			if system, err = systemOf(file); err != nil {
				return nil, fmt.Errorf("--agent: %w: give the program starling from a release's archive", err)
			}
		}
		found[system] = agent{
			hash:       sync.OnceValues(func() (string, error) { return hashFile(file) }),
			compressed: sync.OnceValues(func() ([]byte, error) { return compress(file) }),
		}
	}
	return found, nil
}

func systemOf(file string) (string, error) {
	info, err := buildinfo.ReadFile(file)
	if err != nil {
		return "", err
	}
	if !strings.HasSuffix(info.Path, "/cmd/starling") {
		return "", fmt.Errorf("%s is the program %s", file, info.Path)
	}
	values := map[string]string{}
	for _, s := range info.Settings {
		values[s.Key] = s.Value
	}
	return values["GOOS"] + "/" + values["GOARCH"], nil
}

func hashFile(name string) (string, error) {
	file, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	hash := sha256.New()
	_, err = io.Copy(hash, file)
	return fmt.Sprintf("%.8x", hash.Sum(nil)), err
}

// probe returns the lines of probeScript by their first words.
func (r *Run) probe(ctx context.Context, h Host, dir string) (map[string][]string, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	cmd, out := r.ssh(ctx, h.Destination, probeScript), &tail{}
	cmd.Stdin, cmd.Stdout = strings.NewReader(dir+"\n"+strings.TrimPrefix(h.Venv, "~/")+"\n"), out
	if err := cmd.Run(); err != nil {
		return nil, r.explain(cmd, h.Destination, err)
	}
	found := map[string][]string{}
	for line := range strings.Lines(out.String()) {
		word, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		found[word] = append(found[word], value)
	}
	return found, nil
}

// install returns the path of an agent on a host, and copies one there if necessary.
func (l *Launcher) install(ctx context.Context, r *Run, h Host, have agents) (string, error) {
	dir := h.dir() + "agents"
	found, err := r.probe(ctx, h, dir)
	if err != nil {
		return "", err
	}
	system := systems.Replace(strings.Join(found["starling-system"], ""))
	if a, ok := have[system]; ok {
		hash, err := a.hash()
		if err != nil {
			return "", err
		}
		program := dir + "/" + hash + "/starling"
		if slices.Contains(found["starling-agent"], program) {
			return program, nil
		}
		l.Say("copying", "the agent to %s", h.Destination)
		return program, r.upload(ctx, h.Destination, a, program)
	}
	own, version := strings.Join(found["starling-own"], ""), strings.Join(found["starling-version"], "")
	if own != "" && slices.Contains(strings.Fields(version), build.Version) {
		if !path.IsAbs(own) {
			own = "./" + own
		}
		return own, nil
	}
	problem := fmt.Sprintf("its system is %q, and this agent is for %s/%s", system, runtime.GOOS, runtime.GOARCH)
	if own != "" {
		problem += fmt.Sprintf("; its own %s is %q", own, version)
	}
	return "", fmt.Errorf("%s: install starling-mesh %s there, or pass the agent for that system with --agent",
		problem, build.Version)
}

func compress(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var compressed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&compressed, gzip.BestSpeed) // the level is valid
	_, err = io.Copy(w, file)
	err = errors.Join(err, w.Close())
	return compressed.Bytes(), err
}

func (r *Run) upload(ctx context.Context, destination string, a agent, program string) error {
	content, err := a.compressed()
	if err != nil {
		return err
	}
	cmd := r.ssh(ctx, destination, uploadScript)
	cmd.Stdin = io.MultiReader(strings.NewReader(strings.TrimSuffix(program, "/starling")+"\n"), bytes.NewReader(content))
	if err := cmd.Run(); err != nil {
		return r.explain(cmd, destination, err)
	}
	return nil
}
