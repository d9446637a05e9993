package address

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRead(t *testing.T) {
	path := Path(filepath.Join(t.TempDir(), "agent.key"))
	if _, ok := Read(path); ok {
		t.Error("a missing file is a record")
	}
	for text, want := range map[string]Record{
		`{"http":"127.0.0.1:1","peer":"a"}`: {HTTP: "127.0.0.1:1", Peer: "a"},
		`{"peer":"a"}`:                      {},
		`{"http":"127.0`:                    {},
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, ok := Read(path); got != want || ok != (want != Record{}) {
			t.Errorf("%s: got %v, %t; want %v", text, got, ok, want)
		}
	}
}

func TestAskRefusesAnotherPeer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"v":1,"peer":"a"}`)
	}))
	defer server.Close()
	addr := server.Listener.Addr().String()
	if state, err := (Record{HTTP: addr, Peer: "a"}).Ask(t.Context(), ""); err != nil || state.Peer != "a" {
		t.Errorf("the recorded peer: got %q, %v", state.Peer, err)
	}
	_, err := Record{HTTP: addr, Peer: "b"}.Ask(t.Context(), "")
	if err == nil || !strings.Contains(err.Error(), "another agent") {
		t.Errorf("another peer: got %v", err)
	}
}
