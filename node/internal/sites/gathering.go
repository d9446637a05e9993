package sites

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/train/data"
)

const (
	// Quiet is how long the list of sites must stay the same before the schema is fixed. It exceeds the time in which a
	// schema reaches a new site, which would otherwise fix a second one.
	Quiet = 2 * time.Second
	// silence is the time after which a site whose beat stands still is left out.
	silence = 10 * time.Second
)

// entry describes a site without a schema.
type entry struct {
	Peer   consensus.Peer `json:"peer"`
	Name   string         `json:"name"`
	Beat   int64          `json:"beat"`            // its clock at its latest message
	Needs  int            `json:"needs,omitempty"` // its train.min_peers
	Digest string         `json:"digest"`          // of Summary
	// Own is the digest of the schema that it would have alone. It is empty unless its scaling is prescribed.
	Own string `json:"own,omitempty"`
	// Summary is left out unless the receiver's last message has shown that it lacks it.
	Summary json.RawMessage `json:"summary,omitempty"`
}

// site is an entry with its summary.
type site struct {
	entry
	summary data.Summary
	heard   time.Time // when its beat last advanced
}

// Self describes the local site.
type Self struct {
	Peer  consensus.Peer
	Name  string
	Sheet *data.Sheet
	Needs int // sites that begin the run, at least
}

// Gathering is the state of a site that has no schema yet. It adopts the first schema that it hears of. Until then it
// collects the summaries of the sites in the same state, and the one with the lowest ID merges them once enough have
// come and no more follow. It reads no clock, and is safe for concurrent use.
type Gathering struct {
	self Self

	mu      sync.Mutex
	sites   map[consensus.Peer]*site
	has     map[consensus.Peer]map[string]bool // the digests in the last message of each contact
	stored  size                               // of all summaries
	changed time.Time                          // when a site or a summary was last added
	fixed   *Fixed
}

// ErrTooLarge is the error for a table whose summary does not fit a message.
var ErrTooLarge = errors.New("the table has too many columns to agree on a schema with other sites")

// NewGathering returns the state of a site that knows only itself.
func NewGathering(self Self, now time.Time) (*Gathering, error) {
	own := &site{summary: self.Sheet.Summary(), heard: now}
	own.entry = entry{Peer: self.Peer, Name: self.Name, Needs: self.Needs, Summary: encode(own.summary)}
	if own.Digest = hash(own.Summary); !sizeOf(own.Summary).fits(partShare) {
		return nil, ErrTooLarge
	}
	if self.Sheet.Scaled() {
		if schema, err := self.Sheet.Schema(); err == nil {
			own.Own = Digest(schema)
		}
	}
	return &Gathering{
		self: self, sites: map[consensus.Peer]*site{self.Peer: own}, has: map[consensus.Peer]map[string]bool{},
		changed: now,
	}, nil
}

// present returns the sites that are not silent, by ID.
func (g *Gathering) present(now time.Time) []*site {
	var all []*site
	for _, peer := range slices.Sorted(maps.Keys(g.sites)) {
		if s := g.sites[peer]; peer == g.self.Peer || now.Sub(s.heard) < silence {
			all = append(all, s)
		}
	}
	return all
}

// Message returns the next message for a contact.
func (g *Gathering) Message(to consensus.Peer, now time.Time) []byte {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.fixed != nil {
		return encode(message{Fixed: g.fixed})
	}
	own := g.sites[g.self.Peer]
	own.Beat = max(own.Beat+1, now.UnixNano())
	var m message
	var used size
	for _, s := range g.present(now) {
		e, with := s.entry, used.plus(sizeOf(s.Summary))
		if has := g.has[to]; has == nil || has[e.Digest] || !with.fits(partShare) {
			e.Summary = nil
		} else {
			used = with
		}
		m.Sites = append(m.Sites, e)
	}
	return encode(m)
}

// Hear handles the message of a contact. It skips what is invalid, and returns an error about it.
func (g *Gathering) Hear(from consensus.Peer, text []byte, now time.Time) error {
	m, err := decode(text)
	if err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.fixed = cmp.Or(g.fixed, m.Fixed); g.fixed != nil || m.Sites == nil {
		return nil
	}
	if len(g.has) >= maxSites {
		clear(g.has)
	}
	g.has[from] = map[string]bool{}
	for _, e := range m.Sites {
		g.has[from][hashPrefix(e.Digest)] = true
		err = cmp.Or(g.add(e, now), err)
	}
	return err
}

// hashPrefix cuts text from a peer to the length of a hash.
func hashPrefix(text string) string { return fmt.Sprintf("%.32s", text) }

// maxStored is the memory for the summaries of other sites, in messages.
const maxStored = 16

// add records an entry if it is newer than the known one. It waits for a summary that it has not seen.
func (g *Gathering) add(e entry, now time.Time) error {
	known := g.sites[e.Peer]
	switch {
	case e.Peer == g.self.Peer || known != nil && e.Beat <= known.Beat:
		return nil
	case !isName(e.Name) || !isName(string(e.Peer)) || !isName(e.Own) || e.Needs < 0:
		return errors.New("it lists a site with an invalid name")
	}
	next := &site{entry: e, heard: now}
	for _, s := range g.sites {
		if s.Digest == e.Digest {
			next.Summary, next.summary = s.Summary, s.summary
			g.replace(known, next)
			return nil
		}
	}
	if e.Summary == nil {
		g.changed = now // the summary follows with the next message
		return nil
	}
	stored := g.stored.plus(sizeOf(e.Summary))
	if len(g.sites) >= maxSites || !(size{stored.bytes / maxStored, stored.values / maxStored}).fits(1) {
		return errors.New("there are too many sites, or their summaries are too large")
	}
	if hash(e.Summary) != e.Digest || !sizeOf(e.Summary).fits(partShare) ||
		json.Unmarshal(e.Summary, &next.summary) != nil {
		return fmt.Errorf("the summary of %s is malformed or too large", e.Name)
	}
	if err := next.summary.Validate(); err != nil {
		return fmt.Errorf("the summary of %s is invalid: %w", e.Name, err)
	}
	g.stored = stored
	g.replace(known, next)
	return nil
}

func (g *Gathering) replace(known, next *site) {
	if known == nil && len(g.sites) >= maxSites {
		return
	}
	if known == nil || known.Digest != next.Digest || next.heard.Sub(known.heard) >= silence {
		g.changed = next.heard
	}
	g.sites[next.Peer] = next
}

// Status returns the names of the sites that can begin the run, those of the sites that have too few rows, and how many
// are needed.
func (g *Gathering) Status(now time.Time) (ready, small []string, needed int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	present := g.present(now)
	founders := foundersOf(present)
	for _, s := range present {
		if needed = max(needed, s.Needs); slices.Contains(founders, s) {
			ready = append(ready, s.Name)
		} else {
			small = append(small, s.Name)
		}
	}
	slices.Sort(ready)
	return ready, small, needed
}

// alike reports whether the sites would each have the same schema alone. They then keep that one.
func alike(sites []*site) bool {
	return !slices.ContainsFunc(sites, func(s *site) bool {
		return cmp.Or(s.Own, s.Digest) != cmp.Or(sites[0].Own, sites[0].Digest)
	})
}

// foundersOf leaves out the sites that have too few rows to reveal anything.
func foundersOf(present []*site) []*site {
	if alike(present) {
		return present
	}
	return slices.DeleteFunc(slices.Clone(present), func(s *site) bool { return s.summary.Rows == 0 })
}

func summariesOf(sites []*site) []data.Site {
	all := make([]data.Site, len(sites))
	for i, s := range sites {
		all[i] = data.Site{Name: s.Name, Summary: s.summary}
	}
	return all
}

// ErrFewRows is the error for a site that meets others, and has too few rows to train with them.
var ErrFewRows = errors.New("the table has too few training rows to train with other sites, which would reveal them: " +
	"add rows, or lower train.task.min_rows")

// Decide returns the schema, or nil while it is open. ready says that enough sites are present. Sites whose tables do
// not fit together all get the same error.
func (g *Gathering) Decide(now time.Time, ready bool) (*Fixed, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.fixed != nil || now.Sub(g.changed) < Quiet {
		return g.fixed, nil
	}
	founders := foundersOf(g.present(now))
	if !slices.Contains(founders, g.sites[g.self.Peer]) {
		return nil, data.Unusable(ErrFewRows)
	}
	if !ready {
		return nil, nil
	}
	schema, err := g.merge(founders)
	if err == nil && founders[0].Peer == g.self.Peer {
		g.fixed = Offer(schema, g.self.Name, g.self.Sheet)
		for _, s := range founders {
			g.fixed.Founders = append(g.fixed.Founders, s.Peer)
		}
	}
	return g.fixed, data.Unusable(err)
}

func (g *Gathering) merge(founders []*site) (data.Schema, error) {
	if alike(founders) {
		return g.self.Sheet.Schema()
	}
	schema, err := data.Merge(summariesOf(founders))
	if err != nil {
		err = fmt.Errorf("the sites cannot agree on a schema: %w", err)
	}
	return schema, err
}

// Doubts returns the signs that the sites which are present code their values differently.
func (g *Gathering) Doubts(now time.Time) []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return data.Doubts(summariesOf(g.present(now)))
}
