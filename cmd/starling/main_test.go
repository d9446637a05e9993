package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/starling-ml/starling/internal/test/e2e"
	"github.com/starling-ml/starling/internal/test/testkit"
)

func TestMain(m *testing.M) {
	testscript.Main(suite{m}, map[string]func(){"starling": mainAsTyped})
}

// suite runs the tests, but not the commands that they start.
type suite struct{ *testing.M }

func (s suite) Run() int {
	testkit.Overlap(4)
	return s.M.Run()
}

// firstWord is os.Args[0] before testscript removes its folder.
var firstWord = os.Args[0]

func mainAsTyped() {
	os.Args[0] = firstWord
	main()
}

// TestScripts runs testdata/*.txtar. Package e2e has the scripts that take seconds.
func TestScripts(t *testing.T) {
	scripts := e2e.Scripts("testdata")
	scripts.UpdateScripts = *update
	testscript.Run(t, scripts)
}

func TestOneOfManyWritesANewFile(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "agent.yaml")
	const many = 16
	errs := make(chan error, many)
	for i := range many {
		go func() { errs <- writeNew(name, strconv.Itoa(i)) }()
	}
	wrote := 0
	for range many {
		if err := <-errs; err == nil {
			wrote++
		} else if !strings.Contains(err.Error(), "agent.yaml exists") {
			t.Error(err)
		}
	}
	if wrote != 1 {
		t.Errorf("%d wrote it", wrote)
	}
}
