package sites

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
)

const (
	// pollInterval is the time between two messages to a contact.
	pollInterval = 200 * time.Millisecond
	// pushTimeout bounds the last message to the contacts.
	pushTimeout = time.Second
	// explainAfter is the time after which a site says why no contact has answered.
	explainAfter = 5 * time.Second
	// maxNotes bounds the different lines that Gather prints, because peers control their text.
	maxNotes = 100
)

// Config configures Gather.
type Config struct {
	Self
	Mesh gossip.Config // of the lobby
	// AwaitContact makes a site that has the address of another wait for it, instead of beginning alone.
	AwaitContact bool
	// Timeout, unless 0, bounds the wait for all sites, and FirstTimeout that for the first other one.
	Timeout, FirstTimeout time.Duration
	Say                   func(format string, args ...any)
}

// ErrNoPeer is wrapped by the error of Gather after a timeout.
var ErrNoPeer = errors.New("no peer reached")

// lobby runs a Gathering.
type lobby struct {
	Config
	*Gathering
	mesh  *gossip.Mesh
	began time.Time
	calls sync.WaitGroup

	mu      sync.Mutex
	asking  map[consensus.Peer]bool
	noSites map[consensus.Peer]bool // connected peers that lack the protocol
	said    map[string]bool
}

// Outcome is the result of Gather.
type Outcome struct {
	*Fixed
	// Listen holds the addresses of the lobby. The caller should open its mesh on them at once, because the other sites
	// dial them again.
	Listen []string
	Doubts []string // see data.Doubts
}

// Gather listens and dials as a mesh would, until the schema is fixed.
func Gather(ctx context.Context, c Config) (o Outcome, err error) {
	l := &lobby{
		Config: c, began: time.Now(),
		asking: map[consensus.Peer]bool{}, noSites: map[consensus.Peer]bool{}, said: map[string]bool{},
	}
	if l.Gathering, err = NewGathering(c.Self, l.began); err != nil {
		return o, err
	}
	c.Mesh.Lobby, c.Mesh.Sites, c.Mesh.Timing.RetryMax = true, l.answer, Quiet/2
	if l.mesh, err = gossip.Open(c.Mesh); err != nil {
		return o, err
	}
	calls, cancel := context.WithCancel(ctx)
	o.Fixed, err = l.run(calls)
	cancel()
	if l.calls.Wait(); o.Fixed != nil && len(o.Founders) > 1 { // the others then begin at the same time
		calls, cancel = context.WithTimeout(ctx, pushTimeout)
		defer cancel()
		l.askAll(calls)
		l.calls.Wait()
	}
	o.Listen, o.Doubts = l.mesh.Bound(), l.Doubts(time.Now())
	return o, errors.Join(err, l.mesh.Kill())
}

func (l *lobby) run(ctx context.Context) (*Fixed, error) {
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case ev := <-l.mesh.Events():
			if r, ok := ev.(gossip.Rejected); ok {
				l.sayOnce("refused    %s: %s: %s", r.Peer, r.Reason, r.Detail)
			}
		case now := <-poll.C:
			ready, timeout := l.checkReady(now)
			if fixed, err := l.Decide(now, ready); fixed != nil || err != nil {
				return fixed, err
			}
			if timeout != nil {
				return nil, timeout
			}
			l.askAll(ctx)
		}
	}
}

// checkReady reports whether enough sites are present, and otherwise says for what this one waits.
func (l *lobby) checkReady(now time.Time) (ready bool, timeout error) {
	names, small, needed := l.Status(now)
	for _, name := range small {
		l.sayOnce("waiting    %s has fewer rows than its train.task.min_rows, and cannot take part", name)
	}
	contacts, waited := l.mesh.Contacts(), now.Sub(l.began)
	present := len(names) + l.countNoSites(contacts)
	trying := slices.ContainsFunc(contacts, func(c gossip.Contact) bool { return c.State == gossip.ContactTrying })
	switch alone := present == 1 && l.mesh.HasBootstrap(); {
	case present < needed:
		l.sayOnce("waiting    for %d sites, to agree on the schema; ready: %s", needed, strings.Join(names, ", "))
	case alone && l.AwaitContact && l.Needs != 1:
		if waited > Quiet {
			l.sayOnce("waiting    for a site of network.peers, which has the schema; --min-peers 1 begins alone")
		}
	default:
		return !alone || !trying, nil
	}
	for _, c := range contacts {
		if present == 1 && waited > explainAfter && c.State != gossip.ContactTrying && c.State != gossip.ContactOK {
			l.sayOnce("waiting    %s: %s", c.Addr, strings.TrimSpace(string(c.State)+" "+c.Detail))
		}
	}
	switch {
	case present == 1 && l.FirstTimeout > 0 && waited >= l.FirstTimeout:
		timeout = fmt.Errorf("%w within %s", ErrNoPeer, l.FirstTimeout)
	case l.Timeout > 0 && waited >= l.Timeout:
		timeout = fmt.Errorf("%w, or too few, within train.stop.time: %d of %d sites were ready; start the others sooner",
			ErrNoPeer, present, max(needed, 2))
	}
	return false, timeout
}

// countNoSites counts the contacts that agree on no schema. The handshake of the mesh decides whether they fit.
func (l *lobby) countNoSites(contacts []gossip.Contact) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	found := map[consensus.Peer]bool{}
	for _, c := range contacts {
		if l.noSites[c.Peer] {
			found[c.Peer] = true
		}
	}
	return len(found)
}

// askAll starts an exchange with each connected peer, unless one is in progress.
func (l *lobby) askAll(ctx context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, peer := range l.mesh.Connected() {
		if !l.asking[peer] {
			l.asking[peer] = true
			l.calls.Go(func() { l.ask(ctx, peer) })
		}
	}
}

func (l *lobby) ask(ctx context.Context, peer consensus.Peer) {
	answer, err := l.mesh.AskSite(ctx, peer, l.Message(peer, time.Now()))
	if err == nil {
		l.hear(peer, answer)
	}
	noSite := errors.Is(err, gossip.ErrNoSite)
	l.mu.Lock()
	before := l.noSites[peer]
	delete(l.asking, peer)
	if delete(l.noSites, peer); noSite && len(l.noSites) < maxSites {
		l.noSites[peer] = true
	}
	l.mu.Unlock()
	if before && noSite { // an agent that is starting lacks the protocol for a moment
		l.sayOnce("warning    peer %s agrees on no schema, because %v: upgrade it if it should", peer, err)
	}
}

func (l *lobby) answer(from consensus.Peer, text []byte) []byte {
	l.hear(from, text)
	return l.Message(from, time.Now())
}

func (l *lobby) hear(from consensus.Peer, text []byte) {
	if err := l.Hear(from, text, time.Now()); err != nil {
		l.sayOnce("refused    %s: %v", from, err)
	}
}

func (l *lobby) sayOnce(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.said[text] && len(l.said) < maxNotes {
		l.said[text] = true
		l.Say("%s", text)
	}
}
