package dashboard

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/starling-ml/starling/observe"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// site is a board on a server.
type site struct {
	*Board
	t   *testing.T
	url string
}

func serve(t *testing.T, c observe.ServerConfig, act func(Order) error) site {
	t.Helper()
	c.Addr, c.Page = "127.0.0.1:0", Page()
	server, err := observe.Listen(c)
	if err != nil {
		t.Fatal(err)
	}
	b := New(server, act)
	server.Start()
	t.Cleanup(func() {
		b.Close()
		if err := server.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	b.Begin(Run{Name: "lab", Actions: []string{"kill"}})
	return site{b, t, "http://" + server.Addr()}
}

// answer is a response whose body is closed at the end of the test.
type answer struct {
	StatusCode int
	Body       io.Reader
}

// ask sends a request with headers as pairs of name and value. A body makes it a POST.
func (s site) ask(path, body string, headers ...string) answer {
	s.t.Helper()
	method := map[bool]string{true: http.MethodGet, false: http.MethodPost}[body == ""]
	request, err := http.NewRequestWithContext(s.t.Context(), method, s.url+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { response.Body.Close() })
	return answer{response.StatusCode, response.Body}
}

func TestOrders(t *testing.T) {
	t.Parallel()
	taken := make(chan Order, 10)
	s := serve(t, observe.ServerConfig{}, func(o Order) error {
		if o.Peer != "a" {
			return errors.New("no such peer")
		}
		taken <- o
		return nil
	})
	const kill = `{"do": "kill", "peer": "a", "run_id": 1}`
	for name, c := range map[string]struct {
		body    string
		headers []string
		status  int
	}{
		"own page":            {kill, []string{"Sec-Fetch-Site", "same-origin"}, http.StatusNoContent},
		"another site":        {kill, []string{"Sec-Fetch-Site", "cross-site"}, http.StatusForbidden},
		"another port":        {kill, []string{"Sec-Fetch-Site", "same-site"}, http.StatusForbidden},
		"an old browser":      {kill, []string{"Origin", "http://example.com"}, http.StatusForbidden},
		"a link":              {"", nil, http.StatusMethodNotAllowed},
		"an earlier run":      {`{"do": "kill", "peer": "a", "run_id": 0}`, nil, http.StatusConflict},
		"an unlisted action":  {`{"do": "attack", "peer": "a", "run_id": 1}`, nil, http.StatusConflict},
		"refused by the run":  {`{"do": "kill", "peer": "b", "run_id": 1}`, nil, http.StatusConflict},
		"something else":      {`do=kill`, nil, http.StatusBadRequest},
		"a body that is huge": {strings.Repeat(" ", 1<<17) + kill, nil, http.StatusBadRequest},
	} {
		if got := s.ask("/dashboard/orders", c.body, c.headers...).StatusCode; got != c.status {
			t.Errorf("%s: status %d, want %d", name, got, c.status)
		}
	}
	if len(taken) != 1 {
		t.Errorf("%d orders were taken, want 1", len(taken))
	}
	if got := serve(t, observe.ServerConfig{}, nil).ask("/dashboard/orders", kill).StatusCode; got != http.StatusNotFound {
		t.Errorf("an agent answers an order with status %d", got)
	}
}

func TestEveryRouteNeedsThePassword(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := serve(t, observe.ServerConfig{PasswordFile: file}, func(Order) error { return nil })
	for path, body := range map[string]string{
		"/": "", "/dashboard/files/main.js": "", "/dashboard/stream": "", "/dashboard/orders": "{}",
	} {
		if got := s.ask(path, body).StatusCode; got != http.StatusUnauthorized {
			t.Errorf("%s: status %d", path, got)
		}
	}
}

func TestOnlyBrowsersGetThePage(t *testing.T) {
	t.Parallel()
	s := serve(t, observe.ServerConfig{State: func() observe.State { return observe.State{Run: "lab"} }}, nil)
	for accept, want := range map[string]string{"*/*": "run        lab", "text/html,*/*;q=0.8": "<!doctype html>"} {
		if text, _ := io.ReadAll(s.ask("/", "", "Accept", accept).Body); !strings.HasPrefix(string(text), want) {
			t.Errorf("Accept: %s gets %.40q", accept, text)
		}
	}
}

type received struct {
	Reset   bool
	History struct {
		From int
		T    []float64
	}
	Events []event
	Mesh   struct{ Ended string }
}

func receive(t *testing.T, stream *bufio.Reader) (u received) {
	t.Helper()
	for {
		line, err := stream.ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		if data, ok := strings.CutPrefix(line, "data: "); ok {
			if err := json.Unmarshal([]byte(data), &u); err != nil {
				t.Fatal(err)
			}
			return u
		}
	}
}

func TestStreamSendsOnlyChanges(t *testing.T) {
	t.Parallel()
	s := serve(t, observe.ServerConfig{}, nil)
	for at := range 3 {
		s.Update(Sample{Time: float64(at), Peers: []observe.PeerState{peer("a", 1)}})
	}
	stream := bufio.NewReader(s.ask("/dashboard/stream", "").Body)
	if u := receive(t, stream); !u.Reset || len(u.History.T) != 3 || len(u.Events) != 1 || !s.Watched() {
		t.Errorf("first: %+v", u)
	}
	s.Update(Sample{Time: 3, Peers: []observe.PeerState{peer("a", 1), peer("b", math.NaN())}})
	if u := receive(t, stream); u.Reset || u.History.From != 2 || len(u.History.T) != 2 || len(u.Events) != 1 {
		t.Errorf("second: %+v", u)
	}
	s.End("done")
	s.Close()
	if u := receive(t, stream); u.Mesh.Ended != "done" {
		t.Errorf("last: %+v", u)
	}
}

func TestPagesAreLimited(t *testing.T) {
	t.Parallel()
	s := serve(t, observe.ServerConfig{}, nil)
	for i := range maxPages + 1 {
		if refused := s.ask("/dashboard/stream", "").StatusCode != http.StatusOK; refused != (i == maxPages) {
			t.Fatalf("page %d: refused %t", i+1, refused)
		}
	}
}
