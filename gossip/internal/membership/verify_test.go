package membership

import (
	"fmt"
	"slices"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/wire"
)

// One of five members announces a hundred fake ones. No peer lists them as members.
func TestSybilMembers(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	const fakes = 100
	first := newService(t, "first")
	peers := []*Service{first}
	for i := range 4 {
		peers = append(peers, newService(t, fmt.Sprint("peer", i), first))
	}
	var all []consensus.Peer
	for _, p := range peers {
		all = append(all, p.table.self)
	}
	slices.Sort(all)
	agreed := func() bool {
		return !slices.ContainsFunc(peers, func(p *Service) bool { return !slices.Equal(peerIDs(p.Members()), all) })
	}
	testkit.Eventually(t, "the mesh", agreed)
	attacker, format := peers[4], first.host.Format
	addrs := attacker.config.Signer.Latest().Addrs
	for i := range fakes {
		key := newKey(t, fmt.Sprint("fake", i))
		fake := wire.Member{Run: format.Run, Incarnation: 1, Beat: 1, Name: "fake", Addrs: addrs}
		message, err := format.Append(nil, wire.Announce{Member: signRecord(t, key, format, fake).Signed})
		if err == nil {
			err = attacker.control.topic.Publish(t.Context(), message, pubsub.WithSecretKeyAndPeerId(key.private, key.id))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range peers {
		testkit.Eventually(t, "the fake records", func() bool {
			p.table.mu.Lock()
			defer p.table.mu.Unlock()
			return len(p.table.entries) > len(peers)+fakes/4 // the topic drops some of a burst
		})
	}
	testkit.Eventually(t, "only the real members", agreed) // once all real members are verified
	newService(t, "late", first)
	testkit.Eventually(t, "a newcomer among them", func() bool { return len(first.Members()) == len(all)+1 })
}

// A few unverified members are tolerated, because real members can be unreachable.
func TestUnverifiedAllowance(t *testing.T) {
	r := newTable("self", 12)
	verified := unsignedRecord("self", 1, 1)
	verified.Verified = true
	r.mergeDirect(verified, t0)
	for i := range unverifiedAllowance {
		r.merge(unsignedRecord(consensus.Peer(fmt.Sprint("unverified", i)), 1, 1), t0)
	}
	if n := len(r.members()); n != 1+unverifiedAllowance {
		t.Errorf("%d members are listed", n)
	}
	r.merge(unsignedRecord("one more", 1, 1), t0)
	expectMembers(t, r, "self")
	if left, _ := r.excluded(); len(left) != 1+unverifiedAllowance {
		t.Errorf("%d members are excluded", len(left))
	}
	if !r.markVerified("unverified1") || r.markVerified("unverified1") || r.markVerified("nobody") {
		t.Error("markVerified must report only the first handshake of a known member")
	}
	if n := len(r.members()); n != 2+unverifiedAllowance { // two verified members allow one more unverified
		t.Errorf("%d members are listed", n)
	}
}

func TestVerifiedMembersEvictUnverified(t *testing.T) {
	r := newTable("self", 10)
	for i := range 20 {
		r.merge(unsignedRecord(consensus.Peer(fmt.Sprint("unverified", i)), 1, 1), t0)
	}
	for i := range 12 {
		s := unsignedRecord(consensus.Peer(fmt.Sprint("verified", i)), 1, 1)
		s.Verified = true
		if took := r.merge(s, t0); took != (i < 10) {
			t.Errorf("member %d was taken: %v", i, took)
		}
	}
	if len(r.entries) != 10 {
		t.Errorf("%d are remembered", len(r.entries))
	}
}

// Probes of an unreachable member back off exponentially.
func TestProbeSchedule(t *testing.T) {
	timing := transport.Timing{DialDelay: 2 * time.Second, RetryMax: 30 * time.Second}
	r := newTable("m", 10)
	r.merge(unsignedRecord("a", 1, 1), t0)
	r.merge(unsignedRecord("z", 1, 1), t0)
	for _, probe := range []struct {
		after time.Duration
		to    consensus.Peer
	}{
		{0, "z"},
		{0, ""},
		{timing.DialDelay, "a"}, // "a" has the lower ID and could have dialled first
		{timing.RetryMax - time.Second, ""},
		{timing.RetryMax, "z"},
		{timing.RetryMax + timing.DialDelay, "a"},
		{2 * timing.RetryMax, ""},
		{3 * timing.RetryMax, "z"},
	} {
		if to, _ := r.nextProbe(t0.Add(probe.after), timing); to.Peer != probe.to {
			t.Errorf("after %v %q is probed, want %q", probe.after, to.Peer, probe.to)
		}
	}
}
