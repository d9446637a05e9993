package host

import (
	"fmt"
	"os"
	"testing"
)

func TestAProgressBarHidesNoLineOfTheAgent(t *testing.T) {
	t.Parallel()
	for before, want := range map[string]string{"": "a\nb\n", "\r49%": "\r49%\na\nb\n"} {
		dir := t.TempDir()
		write(t, dir, "log", before)
		lines, err := OpenLines(dir + "/log")
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintln(lines, "a")
		fmt.Fprintln(lines, "b")
		lines.Close()
		if got, _ := os.ReadFile(dir + "/log"); string(got) != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
