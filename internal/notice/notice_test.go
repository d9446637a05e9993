package notice

import (
	"fmt"
	"slices"
	"testing"
)

func TestANoticeIsALineAndAnEvent(t *testing.T) {
	var lines []string
	var events []Notice
	say := Tap(func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) },
		func(n Notice) { events = append(events, n) })
	say("warning    %s", "only text")
	Storage.Sayf(say, "storage", "%d %% full", 100)
	want := []Notice{{Kind: Storage, Label: "storage", Text: "100 % full"}}
	if !slices.Equal(events, want) || lines[1] != "storage    100 % full" {
		t.Errorf("got %q and %q", events, lines)
	}
}

func TestCauseOfAFailure(t *testing.T) {
	for output, want := range map[string]string{
		"":                            "",
		"10%\rSegmentation fault\n\n": "Segmentation fault",
		"  raise x\ntorch.OutOfMemoryError: 2 GiB\n 10%|#":       "torch.OutOfMemoryError: 2 GiB",
		"[rank1]: KeyError: 1\nerrors.ChildFailedError: \n=====": "[rank1]: KeyError: 1",
	} {
		if got := CauseIn(output); got != want {
			t.Errorf("%q: got %q, want %q", output, got, want)
		}
	}
}
