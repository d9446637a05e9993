package host

// This file finds a command that would keep the agent from its Python. A trainer attaches through PYTHONPATH and other
// variables. Without them, every host would train the whole job.

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

var (
	startsPython = regexp.MustCompile(`\b(python[\d.]*|torchrun|accelerate|deepspeed)\s|\.py\b`)
	// setsPath captures the value of an assignment to PYTHONPATH, and the command that it precedes.
	setsPath    = regexp.MustCompile(`\bPYTHONPATH=((?:"[^"]*"|\$\([^)]*\)|\S)*)(.*)`)
	unsetsPath  = regexp.MustCompile(`^\s*unset\s.*\bPYTHONPATH\b`)
	separator   = regexp.MustCompile(`\n|;|&&|\|\|`)
	notACommand = regexp.MustCompile(`(?m)(^|\s)#.*|^\s*(echo|printf) [^;&|\n]*`)
	namedFile   = regexp.MustCompile(`[\w./-]+`)
)

const keepPath = "replaces PYTHONPATH: keep its value, as in PYTHONPATH=src:$PYTHONPATH, or give it with --env"

// hiders lists the other ways to start Python without the variables.
var hiders = []struct {
	pattern *regexp.Regexp
	problem string
}{
	{
		regexp.MustCompile(`\bpython[\d.]*(\s+-[A-Za-z])*\s+-[uBOs]*[IES][A-Za-z]*\s`),
		"ignores PYTHONPATH: leave out -I, -E and -S",
	},
	{
		regexp.MustCompile(`(^|[\s/])env\s+(-i?|--ignore-environment|-u\s*PYTHONPATH)\s`),
		"drops the variables: leave out env",
	},
	{regexp.MustCompile(`^\s*sudo\s`), "drops the variables: leave out sudo, and log in as that user"},
	{
		regexp.MustCompile(`\b(docker|podman)\s+(compose\s+|container\s+)?(run|exec)\s`),
		"runs in a container, which cannot reach Starling: run sshd in the container, and name that as the host",
	},
}

// A scan reads the commands of shell scripts in their order. It does not evaluate them.
type scan struct {
	dir      string
	read     map[string]bool
	hidden   []string // the problems of the commands that start Python without the variables
	visible  int      // the other commands that start Python
	lasting  string   // the problem of an earlier command that has changed PYTHONPATH for all later ones
	isEdited bool     // a file mentions starling, so it may attach through a package of the host
}

// checkVisible refuses a command if no Python that it starts would find the agent, and notes it if only some would.
func checkVisible(dir string, command []string) (notes []string, err error) {
	s := &scan{dir: dir, read: map[string]bool{}}
	s.commands("the command", strings.Join(command, " "))
	switch {
	case len(s.hidden) == 0:
		return nil, nil
	case s.visible > 0 || s.isEdited:
		return []string{"a trainer may not find Starling, because " + s.hidden[0]}, nil
	}
	return nil, errors.New("every host would train alone, because " + s.hidden[0])
}

func (s *scan) commands(origin, text string) {
	text = notACommand.ReplaceAllString(strings.ReplaceAll(text, "\\\n", " "), "")
	for _, command := range separator.Split(text, -1) {
		problem, lasts := hides(command + " ")
		if problem != "" {
			problem = fmt.Sprintf("%.80q in %s %s", strings.TrimSpace(command), origin, problem)
		}
		before := s.lasting
		if s.lasting = cmp.Or(before, problem); lasts {
			continue
		}
		switch {
		case !startsPython.MatchString(command + " "):
		case s.lasting != "":
			s.hidden = append(s.hidden, s.lasting)
		default:
			s.visible++
		}
		s.follow(command)
		if first, _, _ := strings.Cut(strings.TrimSpace(command), " "); first != "source" && first != "." {
			s.lasting = before
		}
	}
}

// hides returns how a command keeps the variables from Python, or "". It reports whether that holds for later ones too.
func hides(command string) (problem string, lasts bool) {
	if m := setsPath.FindStringSubmatch(command); m != nil && !strings.Contains(m[1], "PYTHONPATH") {
		return keepPath, strings.TrimSpace(m[2]) == "" || strings.Contains(command, "export ")
	}
	if unsetsPath.MatchString(command) {
		return keepPath, true
	}
	for _, h := range hiders {
		if h.pattern.MatchString(command) {
			return h.problem, false
		}
	}
	return "", false
}

var shellScript = regexp.MustCompile(`^#!.*\b(ba|da|z)?sh\b`)

// follow reads the project's scripts that a command names.
func (s *scan) follow(command string) {
	for _, name := range namedFile.FindAllString(command, -1) {
		if name == "make" {
			name = "Makefile"
		}
		if info, err := os.Stat(filepath.Join(s.dir, name)); err != nil || !info.Mode().IsRegular() || s.read[name] {
			continue
		}
		s.read[name] = true
		text, _ := readFrom(filepath.Join(s.dir, name), 0)
		switch {
		case path.Ext(name) == ".py":
			s.isEdited = s.isEdited || bytes.Contains(text, []byte("starling"))
		case path.Ext(name) == ".sh" || name == "Makefile" || shellScript.Match(text):
			s.commands(name, string(text))
		}
	}
}
