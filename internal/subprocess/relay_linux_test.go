package subprocess

import (
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestRelayLosesNothingForALateReader(t *testing.T) {
	t.Parallel()
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	file, end := Relay(writer)
	text := strings.Repeat("line\n", 20000) // more than one pipe holds, and less than two
	if _, err := file.WriteString(text); err != nil {
		t.Fatal(err)
	}
	end()
	writer.Close()
	if got, err := io.ReadAll(reader); err != nil || string(got) != text {
		t.Errorf("got %d of %d bytes, %v", len(got), len(text), err)
	}
}

func TestRelayHidesAFileThatCannotBeWritten(t *testing.T) {
	t.Parallel()
	readOnly, err := os.Open("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	defer readOnly.Close()
	file, end := Relay(readOnly)
	defer end()
	child := exec.Command("seq", "100000")
	child.Stdout = file
	if err := child.Run(); err != nil {
		t.Error(err)
	}
}
