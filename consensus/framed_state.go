package consensus

import (
	"fmt"
	"slices"
)

// track adds what is known about the frames of a link; nil: nothing is.
func stateTrack(s map[string][]float32, n *neighbour) *TrackState {
	t := &n.track
	if t.base == nil && len(t.flying) == 0 && len(t.heard) == 0 && t.unread == 0 {
		return nil
	}
	saved := &TrackState{Held: t.held, SentAt: t.sentAt, Unread: t.unread, Turn: t.turn}
	if t.base != nil {
		saved.Base = stateVersions(s, "base", n.name, []*version{t.base})
	}
	saved.Flying = stateVersions(s, "flying", n.name, t.flying)
	saved.Heard = stateVersions(s, "heard", n.name, t.heard)
	return saved
}

func stateVersions(s map[string][]float32, what string, of Peer, all []*version) []VersionState {
	var saved []VersionState
	for _, v := range all {
		name := versionName(what, of, v.seq)
		s[name] = v.said
		if v.meant != nil {
			s[name+"/meant"] = v.meant
		}
		saved = append(saved, VersionState{Seq: v.seq, Core: v.core, Age: v.age, Turn: v.turn})
	}
	return saved
}

// load takes up the frames of a link that is still up. What was not saved counts as not arrived.
func (t *track) load(s State, of Peer, saved *TrackState) {
	if saved == nil {
		return
	}
	t.held, t.sentAt, t.unread, t.turn = saved.Held, saved.SentAt, saved.Unread, max(0, saved.Turn)
	if base := stateLoadVersions(s.Vectors, "base", of, saved.Base); len(base) > 0 {
		t.base = base[0]
	}
	t.flying = stateLoadVersions(s.Vectors, "flying", of, saved.Flying)
	t.heard = stateLoadVersions(s.Vectors, "heard", of, saved.Heard)
}

func stateLoadVersions(s map[string][]float32, what string, of Peer, saved []VersionState) []*version {
	var all []*version
	for _, v := range saved {
		name := versionName(what, of, v.Seq)
		beyond := func(i uint32) bool { return int(i) >= len(s[name]) }
		if said := s[name]; said != nil && !slices.ContainsFunc(v.Core, beyond) {
			all = append(all, &version{
				seq: v.Seq, meant: s[name+"/meant"], said: said, core: v.Core, age: v.Age, turn: max(0, v.Turn),
			})
		}
	}
	return all
}

func versionName(what string, of Peer, seq uint64) string {
	return fmt.Sprintf("%s/%s/%d", what, of, seq)
}
