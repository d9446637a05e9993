package dashboard

import (
	"embed"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"time"

	"github.com/starling-ml/starling/observe"
)

//go:embed web
var files embed.FS

// contentTypes does not depend on the system's table, which on Windows can be wrong for scripts.
var contentTypes = map[string]string{
	".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8",
	".svg": "image/svg+xml", ".json": "application/json", "": "text/plain; charset=utf-8",
}

// Page returns the handler of the page itself, for observe.ServerConfig.
func Page() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serveFile(w, r, "index.html") })
}

func serveFile(w http.ResponseWriter, r *http.Request, name string) {
	content, err := files.ReadFile("web/" + name)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", contentTypes[path.Ext(name)])
	_, _ = w.Write(content) // the client may have gone
}

func (b *Board) addRoutes(server *observe.Server) {
	server.Handle("GET /dashboard/files/{name...}", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		serveFile(w, r, r.PathValue("name"))
	}))
	server.Handle("GET /dashboard/stream", http.HandlerFunc(b.serveStream))
	if b.act != nil {
		server.Handle("POST /dashboard/orders", http.HandlerFunc(b.serveOrder))
	}
}

// Order asks a testnet to perturb a peer.
type Order struct {
	Do     string  `json:"do"`
	Peer   string  `json:"peer"`
	Factor float64 `json:"factor"` // for slow: multiplies the step time
}

func (b *Board) serveOrder(w http.ResponseWriter, r *http.Request) {
	var request struct {
		Order
		RunID int `json:"run_id"`
	}
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		http.Error(w, "the order is not a JSON object with do, peer and run_id", http.StatusBadRequest)
		return
	}
	b.mu.Lock()
	current, actions := request.RunID == b.runID && b.ended == "", b.run.Actions
	b.mu.Unlock()
	var err error
	switch {
	case !current:
		err = fmt.Errorf("cannot %.20s the peer: its run has ended", request.Do)
	case !slices.Contains(actions, request.Do):
		err = fmt.Errorf("cannot %.20s a peer in this run: use one of %v", request.Do, actions)
	default:
		err = b.act(request.Order)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// Limits of the streams.
const (
	maxPages    = 32
	maxSelected = 8 // peers whose curves a page gets

	// pushGap is the least time between two updates of a page, and pushRate the most bytes per second.
	pushGap  = 200 * time.Millisecond
	pushRate = 1 << 20
	// pingEvery lets a page distinguish an idle run from a dead connection.
	pingEvery    = 5 * time.Second
	writeTimeout = 30 * time.Second
)

// cursor records what a page has been sent.
type cursor struct {
	runID, halvings, points, events int
	peers                           []string
}

// update is a message of a stream, in which the field mesh follows.
type update struct {
	// Reset means that the page must drop its events, and that Earlier is set.
	Reset   bool           `json:"reset"`
	Earlier []earlierRun   `json:"earlier,omitempty"`
	History historyMessage `json:"history"`
	Events  []event        `json:"events"`
}

// serveStream sends server-sent events until the page or the board closes. Each holds everything that has changed
// since the last, so a slow page skips updates and nothing is queued for it.
func (b *Board) serveStream(w http.ResponseWriter, r *http.Request) {
	if !b.countPage(1) {
		http.Error(w, fmt.Sprintf("%d pages are open: close one", maxPages), http.StatusServiceUnavailable)
		return
	}
	defer b.countPage(-1)
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // for reverse proxies
	peers := r.URL.Query()["peer"]
	c := cursor{runID: -1, peers: peers[:min(len(peers), maxSelected)]}
	for closed := false; ; {
		message, changed, err := b.next(&c)
		if err != nil || send(w, message) != nil || closed {
			return
		}
		gapElapsed := time.After(max(pushGap, time.Duration(len(message))*time.Second/pushRate))
		for gapElapsed != nil || changed != nil {
			select {
			case <-gapElapsed:
				gapElapsed = nil
			case <-changed:
				changed = nil
			case <-b.closed:
				gapElapsed, changed, closed = nil, nil, true
			case <-r.Context().Done():
				return
			case <-time.After(pingEvery):
				if send(w, "event: ping\ndata:\n\n") != nil {
					return
				}
			}
		}
	}
}

func (b *Board) countPage(change int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pages+change > maxPages {
		return false
	}
	b.pages += change
	return true
}

func send(w http.ResponseWriter, message string) error {
	control := http.NewResponseController(w)
	if err := control.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return err
	}
	if _, err := io.WriteString(w, message); err != nil {
		return err
	}
	return control.Flush()
}

// next returns the message that brings a page up to date, and a channel that is closed at the next change.
func (b *Board) next(c *cursor) (message string, changed <-chan struct{}, err error) {
	b.mu.Lock()
	u := update{Reset: c.runID != b.runID}
	if u.Reset {
		u.Earlier, c.events = b.earlier, 0
	}
	if u.Reset || c.halvings != b.history.halvings {
		c.points = 0
	}
	u.History = b.history.since(max(0, c.points-1), c.peers) // the last point may have changed
	u.Events = b.events.since(c.events)
	c.runID, c.halvings, c.points, c.events = b.runID, b.history.halvings, len(b.history.times.points), b.events.count
	if b.encoded == nil {
		b.encoded, err = json.Marshal(b.mesh())
	}
	mesh, changed := b.encoded, b.changed
	b.mu.Unlock()
	if err != nil {
		return "", nil, err
	}
	own, err := json.Marshal(u)
	if err != nil {
		return "", nil, err
	}
	return fmt.Sprintf("data: %s,\"mesh\":%s}\n\n", own[:len(own)-1], mesh), changed, nil
}
