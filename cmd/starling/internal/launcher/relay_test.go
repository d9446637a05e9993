package launcher

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/observe"
)

func TestEachConditionIsPrintedOnceAndEachCrashAlways(t *testing.T) {
	t.Parallel()
	var said []string
	f := &follower{views: []*View{{Peer: Peer{Name: "a"}}}, Launcher: &Launcher{
		Say: func(_, format string, args ...any) { said = append(said, fmt.Sprintf(format, args...)) },
	}}
	w := &watcher{follower: f, view: f.views[0]}
	crash := notice.Notice{Kind: notice.Crash, Label: "trainer", Text: "exit status 1", Cause: "MemoryError"}
	w.print(host.Status{Notices: []notice.Notice{
		{Kind: notice.Warning, Text: "x has been at one step for 21s; the longest before took 1s (W104)"},
		{Kind: notice.Warning, Text: "x has been at one step for 1m21s; the longest before took 1s (W104)"},
		{Kind: notice.Refusal, Label: "refused", Text: "gpu1: labels"},
		{Kind: notice.Refusal, Label: "refused", Text: "gpu2: labels"},
		crash, crash,
		{Kind: notice.Storage, Text: "checkpoint failed: no space on /a (needs 3 KB): write /x; training continues"},
	}})
	full := &observe.State{Warning: "checkpoint failed: no space on /a (needs 2 MB): write /y"}
	w.print(host.Status{State: full, DiskFull: true})
	const crashed = "a: its script has crashed (exit status 1): MemoryError"
	want := []string{"a: x has", "a: refused gpu1", "a: refused gpu2", crashed, crashed, "a: checkpoint", "a: its disk"}
	if !slices.EqualFunc(said, want, strings.HasPrefix) {
		t.Errorf("got %q, want %q", said, want)
	}
	said = nil
	f.repeatTroubles()
	if len(said) != 5 || said[0] != "a has failed during the run (restarts: 2): MemoryError" {
		t.Errorf("the summary is %q", said)
	}
}

func TestEachPeerSaysItsOwnLinesAlsoInTheSummary(t *testing.T) {
	t.Parallel()
	var said []string
	f := &follower{views: []*View{{Peer: Peer{Name: "a"}}, {Peer: Peer{Name: "b"}}}, Launcher: &Launcher{
		Say: func(_, format string, args ...any) { said = append(said, fmt.Sprintf(format, args...)) },
	}}
	w := &watcher{follower: f, view: f.views[1]}
	w.print(host.Status{Notices: []notice.Notice{
		{Kind: notice.Own, Text: "b has 2 layers"}, {Kind: notice.OwnEnd, Text: "b has 1 layer"},
	}})
	f.repeatTroubles()
	f.summarise(*f.views[0], []View{*f.views[0], *f.views[1]})
	if want := []string{"b has 2 layers", "b has 1 layer"}; len(said) < 2 || !slices.Equal(said[:2], want) {
		t.Errorf("got %q, want %q first", said, want)
	}
}

func TestTheAgentWarnsOfAStallAsTheLauncherExpects(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("../../../../node/internal/worker/external_stall.go")
	if err != nil || !strings.Contains(string(source), stallWarning) {
		t.Errorf("the agent does not print %q (%v): change stallWarning too", stallWarning, err)
	}
}

func TestTheLastTakeoverThatAttachPrintsIsTheLatest(t *testing.T) {
	t.Parallel()
	var said []string
	f := &follower{views: []*View{{}, {}, {}}, Launcher: &Launcher{
		Say: func(_, format string, args ...any) { said = append(said, fmt.Sprintf(format, args...)) },
	}}
	answer := func(peer int, text string, term uint32) {
		w := &watcher{follower: f, view: f.views[peer]}
		w.print(host.Status{Notices: []notice.Notice{{Kind: notice.Takeover, Text: text, Term: term}}})
		w.view.Seen = true
	}
	answer(0, "a", 2)
	answer(1, "b", 3)
	answer(2, "c", 1)
	answer(2, "c after all peers have restarted", 1)
	if want := []string{"a", "b", "c after all peers have restarted"}; !slices.Equal(said, want) {
		t.Errorf("got %q, want %q", said, want)
	}
}
