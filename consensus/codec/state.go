package codec

import (
	"fmt"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// Save adds the link's vectors to s and returns the rest of its state, or nil for a new link.
func (l *Link) Save(s *protocol.State, peer protocol.Peer) *protocol.TrackState {
	if l.base == nil && len(l.inFlight) == 0 && len(l.received) == 0 && l.undecoded == 0 {
		return nil
	}
	save := func(kind string, versions ...*version) (saved []protocol.VersionState) {
		for _, v := range versions {
			name := vectorName(kind, peer, v.seq)
			s.SetVector(name, v.decoded)
			s.SetVector(name+"/meant", v.exact)
			saved = append(saved, protocol.VersionState{Seq: v.seq, Core: v.core, Age: v.coreAge, Turn: v.fragment})
		}
		return saved
	}
	saved := &protocol.TrackState{
		Held: l.deferred, SentAt: l.lastFull, Unread: l.undecoded, Turn: l.fragment,
		Flying: save("flying", l.inFlight...), Heard: save("heard", l.received...),
	}
	if l.base != nil {
		saved.Base = save("base", l.base)
	}
	return saved
}

// Load is the inverse of Save. A version that is incomplete in the checkpoint counts as lost.
func (l *Link) Load(s protocol.State, peer protocol.Peer, saved *protocol.TrackState) {
	if saved == nil {
		return
	}
	load := func(kind string, saved []protocol.VersionState) (versions []*version) {
		for _, v := range saved {
			name := vectorName(kind, peer, v.Seq)
			decoded := s.Vectors[name]
			if decoded != nil && !slices.ContainsFunc(v.Core, func(i uint32) bool { return int(i) >= len(decoded) }) {
				versions = append(versions, &version{
					seq: v.Seq, decoded: decoded, exact: s.Vectors[name+"/meant"],
					core: v.Core, coreAge: v.Age, fragment: max(0, v.Turn),
				})
			}
		}
		return versions
	}
	l.deferred, l.lastFull, l.undecoded, l.fragment = saved.Held, saved.SentAt, saved.Unread, max(0, saved.Turn)
	if base := load("base", saved.Base); len(base) > 0 {
		l.base = base[0]
	}
	l.inFlight, l.received = load("flying", saved.Flying), load("heard", saved.Heard)
}

func vectorName(kind string, peer protocol.Peer, seq uint64) string {
	return fmt.Sprintf("%s/%s/%d", kind, peer, seq)
}
