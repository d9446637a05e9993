package sites

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/train"
)

// Board is the state of a site that has a schema: it offers that schema to later sites, and holds the latest score of
// every site. It is safe for concurrent use.
type Board struct {
	self    report // without a score
	minRows int
	classes []string
	digest  string
	offer   []byte

	mu      sync.Mutex
	reports map[consensus.Peer]report
	whole   report // this site's, with what it does not reveal
}

// NewBoard returns an empty board. The site reveals no figure that rests on fewer than minRows rows.
func NewBoard(self consensus.Peer, offer *Fixed, classes []string, minRows int) *Board {
	return &Board{
		self: report{Peer: self, Name: offer.From}, minRows: minRows, classes: classes, digest: offer.Digest,
		offer: encode(message{Fixed: offer}), reports: map[consensus.Peer]report{},
	}
}

// Record sets this site's score. final identifies the model if the site has ended, and is otherwise empty.
func (b *Board) Record(s train.Score, final string, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.self
	r.Stamp, r.Final = max(b.whole.Stamp+1, now.UnixNano()), final
	b.whole, b.reports[r.Peer] = r.withScore(s, 1), r.withScore(s, b.minRows)
}

// Answer handles the message of another site. It suits gossip.Config.Sites.
func (b *Board) Answer(_ consensus.Peer, text []byte) []byte {
	if m, err := decode(text); err == nil && m.Sites != nil {
		return b.offer
	} else if err != nil || !b.merge(m) {
		return encode(message{})
	}
	return b.message()
}

// merge keeps the newer reports of a message, and reports whether it is from a site with the same schema.
func (b *Board) merge(m message) bool {
	if m.Schema != b.digest {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range m.Scores {
		known, ok := b.reports[r.Peer]
		newer := ok && r.Stamp > known.Stamp || !ok && len(b.reports) < maxSites-1
		if newer && r.Peer != b.self.Peer && r.valid(len(b.classes)) {
			b.reports[r.Peer] = r
		}
	}
	return true
}

// message lists the reports, without their classes if they would not fit.
func (b *Board) message() []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	m := message{Schema: b.digest, Scores: slices.Collect(maps.Values(b.reports))}
	if text := encode(m); sizeOf(text).fits(1) {
		return text
	}
	for i := range m.Scores {
		m.Scores[i].Classes = nil
	}
	return encode(m)
}

// Asker sends a message to a site; see gossip.Mesh.AskSite.
type Asker func(ctx context.Context, to consensus.Peer, message []byte) ([]byte, error)

// Exchange swaps the reports with each neighbour.
func (b *Board) Exchange(ctx context.Context, ask Asker, neighbours []consensus.Peer) {
	var calls sync.WaitGroup
	text := b.message()
	for _, peer := range neighbours {
		calls.Go(func() {
			if answer, err := ask(ctx, peer, text); err == nil {
				if m, err := decode(answer); err == nil {
					b.merge(m)
				}
			}
		})
	}
	calls.Wait()
}

// Conclude exchanges reports until it has passed on the final ones of all the given sites, or ctx ends.
func (b *Board) Conclude(ctx context.Context, ask Asker, neighbours, sites []consensus.Peer) {
	for {
		complete := b.hasFinal(sites)
		if b.Exchange(ctx, ask, neighbours); complete {
			return
		}
		if !b.hasFinal(sites) {
			select {
			case <-ctx.Done():
				return
			case <-time.After(pollInterval / 2):
			}
		}
	}
}

func (b *Board) hasFinal(sites []consensus.Peer) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !slices.ContainsFunc(sites, func(p consensus.Peer) bool { return b.reports[p].Final == "" })
}

// Scores pools the reports of the given members, and of the sites that have ended with this site's final model. It
// returns nil before the first report. A site that is alone sees its whole score.
func (b *Board) Scores(members []consensus.Peer) *observe.Scores {
	b.mu.Lock()
	defer b.mu.Unlock()
	var reports []report
	for peer, r := range b.reports {
		if slices.Contains(members, peer) || r.Final != "" && r.Final == b.whole.Final {
			reports = append(reports, r)
		}
	}
	switch {
	case reports == nil:
		return nil
	case len(reports) == 1 && reports[0].Peer == b.self.Peer:
		reports[0] = b.whole
	}
	slices.SortFunc(reports, func(x, y report) int {
		return cmp.Or(cmp.Compare(x.Name, y.Name), cmp.Compare(x.Peer, y.Peer))
	})
	return b.pool(reports)
}

func (b *Board) pool(reports []report) *observe.Scores {
	scores := &observe.Scores{Sites: []observe.SiteScore{}, Classes: make([]observe.ClassScore, len(b.classes))}
	var all report
	uses, correct := map[string]int{}, make([]int, len(b.classes))
	for _, r := range reports {
		uses[r.Name]++
	}
	for _, r := range reports {
		site := observe.SiteScore{Name: r.Name, Score: b.score(r), Earlier: b.whole.Final != "" && r.Final != b.whole.Final}
		if uses[r.Name] > 1 {
			site.Name += "/" + observe.ShortID(string(r.Peer))
		}
		scores.Sites = append(scores.Sites, site)
		if site.Earlier {
			continue
		}
		all.Rows, all.Correct = all.Rows+r.Rows, all.Correct+r.Correct
		all.Loss, all.RMSE = all.Loss+float64(r.Rows)*r.Loss, all.RMSE+float64(r.Rows)*r.RMSE*r.RMSE
		for _, c := range r.Classes {
			scores.Classes[c.Class].Rows += c.Rows
			correct[c.Class] += c.Correct
		}
	}
	all.Loss, all.RMSE = all.Loss/float64(all.Rows), math.Sqrt(all.RMSE/float64(all.Rows))
	scores.Score = b.score(all)
	for i, name := range b.classes {
		c := &scores.Classes[i]
		c.Name, c.Recall = name, observe.Number(float64(correct[i])/float64(c.Rows))
	}
	return scores
}

func (b *Board) score(r report) observe.Score {
	s := observe.Score{Rows: r.Rows}
	switch {
	case r.Rows == 0:
		return s
	case b.classes == nil:
		s.RMSE = new(observe.Number(r.RMSE))
	default:
		s.Accuracy = new(observe.Number(float64(r.Correct) / float64(r.Rows)))
	}
	s.Loss = new(observe.Number(r.Loss))
	return s
}
