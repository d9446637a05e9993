//go:build linux || darwin

package delivery

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// drawPath returns one of few paths, so that files and folders collide.
func drawPath(random *rand.Rand) string {
	name := []string{"out", "src", "logs", "a.csv", "b"}[random.IntN(5)]
	for range random.IntN(3) {
		name += "/" + []string{"a.csv", "b", "c"}[random.IntN(3)]
	}
	return name
}

// act writes, appends to or deletes a path, as a script does that removes what is in its way.
func act(t *testing.T, root, action, name, text string) {
	t.Helper()
	full := filepath.Join(root, name)
	for dir := range parents(name) {
		if info, err := os.Stat(filepath.Join(root, dir)); err == nil && !info.IsDir() {
			must(t, os.Remove(filepath.Join(root, dir)))
		}
	}
	old, _ := os.ReadFile(full)
	must(t, os.RemoveAll(full))
	switch action {
	case "write":
		write(t, root, name, text)
	case "append":
		write(t, root, name, string(old)+text)
	}
}

// drawRun returns a project whose script has run on a host, and a folder in which it has run alone.
func drawRun(t *testing.T, random *rand.Rand) (s *scene, alone string) {
	t.Helper()
	alone = t.TempDir()
	write(t, alone, ".gitignore", []string{"", "", "out/", "*.csv"}[random.IntN(4)])
	for i := range random.IntN(16) {
		act(t, alone, "write", drawPath(random), fmt.Sprintf("old %d;", i))
	}
	var pairs []string
	for name, text := range contents(t, alone) {
		pairs = append(pairs, name, text)
	}
	s = newScene(t, pairs...)
	for i := range 1 + random.IntN(10) {
		action, name := []string{"write", "write", "append", "delete"}[random.IntN(4)], drawPath(random)
		act(t, alone, action, name, fmt.Sprintf("new %d;", i))
		act(t, s.copy, action, name, fmt.Sprintf("new %d;", i))
	}
	return s, alone
}

// inProject returns the files outside the launcher's folder.
func (s *scene) inProject() map[string]string {
	files := contents(s.T, s.folder.Root)
	maps.DeleteFunc(files, func(name, _ string) bool { return strings.HasPrefix(name, project.StateDir+"/") })
	return files
}

// deliverWithKills ends the delivery before random changes, and repeats it until it is complete. It returns the project
// after each kill. No clean-up follows the error, as after a real kill.
func (s *scene) deliverWithKills(random *rand.Rand) (report Report, between []map[string]string) {
	killed := errors.New("killed")
	before := contents(s.T, s.folder.Root)
	s.folder.fault = func() error {
		if random.IntN(6) == 0 {
			return killed
		}
		return nil
	}
	for {
		report, err := s.deliver()
		present := slices.Collect(maps.Values(contents(s.T, s.folder.Root)))
		for name, text := range before {
			if !slices.Contains(present, text) {
				s.Fatalf("the earlier %s is lost", name)
			}
		}
		if !errors.Is(err, killed) {
			must(s.T, err)
			return report, between
		}
		between = append(between, s.inProject())
	}
}

// names reports whether a warning has a path, or one above or below it.
func (r *Report) names(name string) bool {
	for _, fate := range []Fate{ReplacedUnseen, Stale, Unseen, Blocked} {
		for _, named := range r.Paths[fate] {
			if overlap(name, strings.TrimPrefix(named, AsideDir+"/a/")) {
				return true
			}
		}
	}
	return false
}

func overlap(a, b string) bool {
	return strings.HasPrefix(a+"/", b+"/") || strings.HasPrefix(b+"/", a+"/")
}

func TestAnInterruptedDeliveryGivesTheFolderOfALocalRun(t *testing.T) {
	t.Parallel()
	for seed := range testkit.Scale[uint64](40, 2000) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 78))
			s, alone := drawRun(t, random)
			before, want := s.inProject(), contents(t, alone)
			report, between := s.deliverWithKills(random)
			got := s.inProject()
			for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(got)), maps.Keys(want)) {
				// A script cannot delete an ignored file that its host lacks. The launcher names those at the start.
				isUnseen := slices.ContainsFunc(s.rules.Unseen, func(unseen string) bool { return overlap(name, unseen) })
				outlasts := want[name] == "" && got[name] == before[name]
				if isExplained := isUnseen && (outlasts || report.names(name)); got[name] != want[name] && !isExplained {
					t.Errorf("%s holds %q, and %q after a local run; the report has %q", name, got[name], want[name], report.Paths)
				}
			}
			for _, files := range between {
				if hasOthers(files, before) && hasOthers(files, got) {
					t.Errorf("a kill has left old and new files: %q", files)
				}
			}
		})
	}
}

// hasOthers reports whether a folder has a version of a file that another one lacks.
func hasOthers(files, other map[string]string) bool {
	for name, text := range files {
		if other[name] != text {
			return true
		}
	}
	return false
}
