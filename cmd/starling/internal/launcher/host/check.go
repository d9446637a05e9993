package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-ml/starling/internal/environ"
	"github.com/starling-ml/starling/internal/hint"
)

// A Report is the result of a check that has passed.
type Report struct {
	Found []string `json:"found"` // as in "Python 3.12.1" and "torch 2.9.0"
	Notes []string `json:"notes"` // what may still fail
}

const (
	venvAdvice    = "name an environment that has it with --venv"
	installAdvice = "list the package in requirements.txt and add --install"
)

// check also reports a login that has failed, which may be why a program or a package is missing.
func (s *server) check(ctx context.Context, script Script) (Report, error) {
	report, err := s.checkScript(ctx, script)
	for _, note := range s.login() {
		if report.Notes = append(report.Notes, note); err != nil {
			err = fmt.Errorf("%w; %s", err, note)
		}
	}
	return report, err
}

func (s *server) checkScript(ctx context.Context, script Script) (Report, error) {
	if len(script.Command) == 0 {
		return Report{}, errors.New("the command is empty")
	}
	if info, err := os.Stat(s.workDir()); err != nil || !info.IsDir() {
		return Report{}, fmt.Errorf("it has no folder %s: create it there, or correct --folder", s.workDir())
	}
	env, err := s.environment(script)
	if err != nil {
		return Report{}, err
	}
	name := script.Command[0]
	program, found := env.Find(name, s.workDir())
	if !found {
		return Report{}, noProgram(name, env)
	}
	report := Report{Notes: []string{hint.Quote(name) + " is not Python, so the script's packages were not checked"}}
	python, args := s.interpreter(env, program, script.Command[1:])
	anyPython := cmp.Or(python, findPython(env))
	notes := s.findRoots(ctx, env, anyPython)
	if script.Attach {
		hidden, err := checkVisible(s.workDir(), script.Command)
		if err != nil {
			return Report{}, err
		}
		notes = append(notes, hidden...)
	}
	if script.TryGPU {
		notes = append(notes, s.tryGPU(ctx, env, anyPython)...)
	}
	if python != "" {
		if env, err = s.environment(script); err != nil { // with the roots
			return Report{}, err
		}
		if report, err = s.checkPython(ctx, env, python, args); err != nil {
			return Report{}, err
		}
	}
	report.Notes = slices.Concat(notes, report.Notes, s.brokenLinks())
	if script.GPU != "" {
		report.Found = append(report.Found, "GPU "+script.GPU)
	}
	return report, nil
}

// noProgram returns the error for a command whose first word is not a program.
func noProgram(name string, env environ.List) error {
	problem := "it has no program " + hint.Quote(name)
	switch {
	case strings.Contains(name, "="):
		return fmt.Errorf("%s: give the script a variable with --env", problem)
	case strings.Contains(name, " "):
		return fmt.Errorf("%s: write the command after -- without quotes around it", problem)
	case strings.HasPrefix(name, "python"):
		return fmt.Errorf("%s in the PATH %s: install it there, or %s", problem, env.Get("PATH"), venvAdvice)
	case strings.HasSuffix(name, ".py"):
		return fmt.Errorf("%s: begin the command with python3", problem)
	}
	return fmt.Errorf("%s in the PATH %s: %s, or %s", problem, env.Get("PATH"), installAdvice, venvAdvice)
}

// interpreter returns the Python that a program is or names in its first line, and the arguments that may name the
// script. It returns "" for any other program.
func (s *server) interpreter(env environ.List, program string, args []string) (string, []string) {
	isPython := func(path string) bool { return strings.HasPrefix(filepath.Base(path), "python") }
	if isPython(program) {
		return program, args
	}
	file, err := os.Open(program)
	if err != nil {
		return "", nil
	}
	defer file.Close()
	head, _ := io.ReadAll(io.LimitReader(file, 1024)) // an error leaves no interpreter
	first, rest, _ := strings.Cut(string(head), "\n")
	line, ok := strings.CutPrefix(first, "#!")
	if wrapped, found := strings.CutPrefix(rest, "'''exec' "); found { // as pip and conda write a long path
		line, _, _ = strings.Cut(strings.ReplaceAll(wrapped, `"`, ""), "\n")
	}
	if strings.HasSuffix(program, ".py") {
		args = []string{program}
	}
	for word := range strings.FieldsSeq(line) {
		if python, found := env.Find(word, s.workDir()); ok && found && isPython(word) {
			return python, args
		}
	}
	return "", nil
}

func (s *server) checkPython(ctx context.Context, env environ.List, python string, args []string) (Report, error) {
	var result struct {
		Report
		Missing []string `json:"missing"`
		Error   string   `json:"error"`
	}
	err := s.askPython(ctx, env, checkSource, append([]string{python}, args...), &result)
	switch {
	case err != nil:
		return Report{}, fmt.Errorf("%s does not work as Python 3.9 or later (%w): install that there, or %s",
			python, err, venvAdvice)
	case result.Error != "":
		return Report{}, errors.New(result.Error)
	case len(result.Missing) > 0:
		return Report{}, fmt.Errorf("%s cannot import %s: %s, or %s",
			python, strings.Join(result.Missing, ", "), installAdvice, venvAdvice)
	}
	return result.Report, nil
}
