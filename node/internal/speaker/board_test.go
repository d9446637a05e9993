package speaker

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/environ"
)

type boards map[consensus.Peer]*Board

func newBoard(name string) *Board { return New(name, []string{"a", "b", "c"}) }

func (all boards) link(from consensus.Peer, to ...consensus.Peer) {
	all[from].SetNeighbours(func(to consensus.Peer, message []byte) ([]byte, error) {
		if all[to] == nil {
			return nil, errors.New("no link")
		}
		return all[to].Answer(from, message), nil
	}, to)
	synctest.Wait()
}

func post(b *Board, key string, version uint64, value string) {
	b.handle(request{Post: []note{{key, version, json.RawMessage(value)}}})
}

func read(b *Board, key string) string {
	return string(b.handle(request{Read: []string{key}}).Notes[key])
}

func TestASpeakerThatReturnsDoesNotTakeTheRoleBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := boards{"b": newBoard("b"), "c": newBoard("c")}
		all.link("b", "a", "c")
		if got := all["b"].Elect([]string{"a"}) + all["c"].Elect([]string{"b"}); got != "" {
			t.Errorf("%s was replaced out of turn", got)
		}
		if got := all["b"].Elect([]string{"c"}); got != "a" {
			t.Errorf("b has replaced %q", got)
		}
		synctest.Wait()
		all["a"] = newBoard("a")
		all.link("a", "c")
		for name, b := range all {
			if b.Elect([]string{"a", "b", "c"}); b.Speaks() != (name == "b") {
				t.Errorf("%s follows %v", name, b.claim)
			}
		}
	})
}

func TestTheHighestVersionOfANoteReachesALatePeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := boards{"a": newBoard("a"), "b": newBoard("b")}
		post(all["a"], "rate", 2, "0.1")
		post(all["b"], "rate", 1, "0.5")
		all.link("b", "a", "c")
		all.link("a", "b")
		all["c"] = newBoard("c")
		all.link("b", "a", "c")
		for name, b := range all {
			if got := read(b, "rate"); got != "0.1" {
				t.Errorf("%s reads %q", name, got)
			}
		}
	})
}

func TestNotesAreBounded(t *testing.T) {
	b := newBoard("a")
	post(b, "lasting", 1, "1")
	for i := range 200 {
		post(b, fmt.Sprint(i), 0, strings.Repeat("1", maxNote/2))
	}
	post(b, "large", 0, strings.Repeat("1", maxNote))
	for key, want := range map[string]bool{"lasting": true, "0": false, "199": true, "large": false} {
		if got := read(b, key) != ""; got != want {
			t.Errorf("%s is present: %t", key, got)
		}
	}
	for _, text := range []string{"", "null", `{"speaker":{"term":-1,"name":"b"}}`, `{"speaker":{"term":9}}`} {
		if b.Answer("b", []byte(text)); !b.Speaks() {
			t.Errorf("%s has replaced the speaker", text)
		}
	}
}

func TestAScriptLearnsOfAStop(t *testing.T) {
	b := newBoard("a")
	warnings := make(chan string, 1)
	socket, stop, err := Serve(b, environ.SocketDir, func(text string) { warnings <- text })
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	b.Stop()
	conn, err := net.Dial("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, `{"warn": "slow"}`)
	var got reply
	if err := json.NewDecoder(conn).Decode(&got); err != nil || !got.Speaks || !got.Stopped || <-warnings != "slow" {
		t.Errorf("got %+v, %v", got, err)
	}
}
