package pool

import (
	"fmt"
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

var usualOffer = Offer{Member: small, Step: 5, Layers: 64, Activation: job32B.Activation, Gradient: job32B.Gradient, Calls: 8}

func (r Route) String() string {
	text := fmt.Sprintf("%d+%d", r.First, r.Count)
	for _, hop := range r.Hops {
		text += fmt.Sprintf(" %d+%d%v", hop.First, hop.Count, hop.Holders)
	}
	return text
}

func TestRouteOf(t *testing.T) {
	const whole, withoutD = "16+16 0+16[a] 32+16[c] 48+16[d]", "16+16 0+16[a] 32+16[c]"
	for name, test := range map[string]struct {
		peers, changed string
		change         func(*Offer)
		forced         bool
		want           string
	}{
		"four peers":          {peers: "abcd", want: whole},
		"one has left":        {peers: "abc", want: withoutD},
		"alone":               {peers: "b", forced: true, want: "0+16"},
		"a second pipeline":   {peers: "abcdefgh", want: "0+16 16+16[d c] 32+16[f e] 48+16[h g]"},
		"one step behind":     {"abcd", "d", func(o *Offer) { o.Step-- }, false, whole},
		"two steps behind":    {"abcd", "d", func(o *Offer) { o.Step -= 2 }, true, withoutD},
		"another model":       {"abcd", "d", func(o *Offer) { o.Layers++ }, true, withoutD},
		"a failed audit":      {"abcd", "d", func(o *Offer) { o.Doubted = true }, true, withoutD},
		"a peer declines":     {"abcd", "d", func(o *Offer) { o.Declines = true }, false, withoutD},
		"it declines itself":  {"abcd", "b", func(o *Offer) { o.Declines = true }, false, "0+0"},
		"always":              {"abcd", "abcd", func(o *Offer) { o.Declines = true }, true, whole},
		"slow links":          {"abcd", "abcd", func(o *Offer) { o.Rate /= 10 }, false, "0+0"},
		"one has not trained": {"abcd", "d", func(o *Offer) { o.Forward, o.Read = 0, 0 }, false, whole},
		"none has trained":    {"abcd", "abcd", func(o *Offer) { o.Forward = 0 }, true, "0+0"},
	} {
		offers := map[protocol.Peer]Offer{}
		for peer := range strings.SplitSeq(test.peers, "") {
			o := usualOffer
			if strings.Contains(test.changed, peer) {
				test.change(&o)
			}
			offers[protocol.Peer(peer)] = o
		}
		if got := routeOf("b", offers, test.forced).String(); got != test.want {
			t.Errorf("%s: the route is %s, want %s", name, got, test.want)
		}
	}
}

func TestNoiseChangesNoOffer(t *testing.T) {
	o := usualOffer
	o.Forward *= 1.2
	o.Read *= 2
	o.steady(usualOffer)
	if o.Forward != usualOffer.Forward || o.Read != 2*usualOffer.Read {
		t.Errorf("the offer is %+v, want the earlier Forward and the new Read", o)
	}
}
