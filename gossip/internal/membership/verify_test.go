package membership

import (
	"fmt"
	"slices"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// TestMembersThatDoNotExist lets one of five members announce a hundred that it made up: nobody takes them for members.
func TestMembersThatDoNotExist(t *testing.T) {
	t.Parallel()
	const ghosts = 100
	first := newService(t, "first")
	peers := []*Service{first}
	for i := range 4 {
		peers = append(peers, newService(t, fmt.Sprint("peer", i), first))
	}
	var all []consensus.Peer
	for _, p := range peers {
		all = append(all, p.roster.self)
	}
	slices.Sort(all)
	agreed := func() bool {
		return !slices.ContainsFunc(peers, func(p *Service) bool { return !slices.Equal(who(p.Members()), all) })
	}
	eventually(t, "the mesh", agreed)
	liar := peers[4]
	for i := range ghosts {
		key := newKey(t, fmt.Sprint("fake", i))
		ghost := wire.Member{Run: liar.host.Format.Run, Incarnation: 1, Beat: 1, Name: "ghost", Addrs: liar.host.DialableAddrs()}
		message, err := liar.host.Format.Append(nil, wire.Announce{Member: sealed(t, key, liar.host.Format, ghost).Signed})
		if err == nil {
			err = liar.bulletin.topic.Publish(t.Context(), message, pubsub.WithSecretKeyAndPeerId(key.private, key.id))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range peers {
		eventually(t, "the lies", func() bool {
			p.roster.mu.Lock()
			defer p.roster.mu.Unlock()
			return len(p.roster.known) > len(peers)+ghosts/4 // the topic drops some of a burst
		})
	}
	eventually(t, "the mesh as it was", agreed) // whoever was not met before now is
	newService(t, "late", first)
	eventually(t, "a newcomer among them", func() bool { return len(first.Members()) == len(all)+1 })
}

// TestFewAreBelievedUnmet: not everybody can be reached from everywhere.
func TestFewAreBelievedUnmet(t *testing.T) {
	r := newRoster("self", 12)
	met := saying("self", 1, 1)
	met.Verified = true
	r.meet(met, noon)
	for i := range unmet {
		r.hear(saying(consensus.Peer(fmt.Sprint("told", i)), 1, 1), noon)
	}
	if n := len(r.members()); n != 1+unmet {
		t.Errorf("%d members are believed in", n)
	}
	r.hear(saying("one more", 1, 1), noon)
	expectMembers(t, r, "self")
	if left, _ := r.list(); len(left) != 1+unmet {
		t.Errorf("%d members were told to be none", len(left))
	}
	if !r.greeted("told1") || r.greeted("told1") || r.greeted("nobody") {
		t.Error("a handshake is no news, or is for ever")
	}
	if n := len(r.members()); n != 2+unmet { // of two that were met follows one more that was not
		t.Errorf("%d members are believed in", n)
	}
}

// TestThoseThatWereMetFindRoom fills the memory with members that do not exist.
func TestThoseThatWereMetFindRoom(t *testing.T) {
	r := newRoster("self", 10)
	for i := range 20 {
		r.hear(saying(consensus.Peer(fmt.Sprint("told", i)), 1, 1), noon)
	}
	for i := range 12 {
		s := saying(consensus.Peer(fmt.Sprint("met", i)), 1, 1)
		s.Verified = true
		if took := r.hear(s, noon); took != (i < 10) {
			t.Errorf("member %d was taken: %v", i, took)
		}
	}
	if len(r.known) != 10 {
		t.Errorf("%d are remembered", len(r.known))
	}
}

// TestVisits: a member that does not answer is tried ever less often.
func TestVisits(t *testing.T) {
	timing := transport.Timing{DialDelay: 2 * time.Second, RetryMax: 30 * time.Second}
	r := newRoster("m", 10)
	r.hear(saying("a", 1, 1), noon)
	r.hear(saying("z", 1, 1), noon)
	for _, visit := range []struct {
		after time.Duration
		to    consensus.Peer
	}{
		{0, "z"},
		{0, ""},
		{timing.DialDelay, "a"}, // whose turn it was
		{timing.RetryMax - time.Second, ""},
		{timing.RetryMax, "z"},
		{timing.RetryMax + timing.DialDelay, "a"},
		{2 * timing.RetryMax, ""},
		{3 * timing.RetryMax, "z"},
	} {
		if to, _ := r.stranger(noon.Add(visit.after), timing); to.Peer != visit.to {
			t.Errorf("after %v %q is visited, want %q", visit.after, to.Peer, visit.to)
		}
	}
}
