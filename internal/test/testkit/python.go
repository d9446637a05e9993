package testkit

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// findModules prints the interpreter's path if it has the modules in its arguments. Importing PyTorch would take a
// second.
const findModules = `import importlib.util, sys
missing = [name for name in sys.argv[1:] if not importlib.util.find_spec(name)]
sys.exit("no module named " + ", ".join(missing) if missing else print(sys.executable))`

// Python returns the absolute path of an interpreter that has the modules, or skips the test. If $PYTHON names an
// interpreter, the test uses that one or fails.
func Python(t testing.TB, modules ...string) string {
	t.Helper()
	programs, give := []string{"python3", "/usr/bin/python3"}, t.Skipf
	if named := os.Getenv("PYTHON"); named != "" {
		programs, give = []string{named}, t.Fatalf
	}
	var lacks []string
	for _, program := range programs {
		var why strings.Builder
		cmd := exec.Command(program, append([]string{"-c", findModules}, modules...)...)
		cmd.Stderr = &why
		path, err := cmd.Output()
		if err == nil {
			return strings.TrimSpace(string(path))
		}
		lacks = append(lacks, program+": "+strings.TrimSpace(why.String())+" ("+err.Error()+")")
	}
	give("no Python with %s:\n%s", strings.Join(modules, ", "), strings.Join(lacks, "\n"))
	return ""
}

// CurrentPython returns the interpreter with the current Hugging Face libraries in the clone at root. If it is missing,
// the test is skipped unless REQUIRE_TOOLS is set.
func CurrentPython(t testing.TB, root string) string {
	t.Helper()
	interpreter, err := filepath.Abs(filepath.Join(root, "bin/current/bin/python"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(interpreter); err != nil && os.Getenv("REQUIRE_TOOLS") == "" {
		t.Skip("needs transformers and peft: .ci/run libraries installs them")
	}
	return interpreter
}
