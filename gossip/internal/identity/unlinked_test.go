package identity

import (
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/wire"
)

func TestUnlinkedRoundTrip(t *testing.T) {
	t.Parallel()
	const addr = "/ip4/192.0.2.7/tcp/4001"
	var ids []uint32
	for n := range MaxUnlinked + 10 {
		texts := joinUnlinked(ids)
		if slices.ContainsFunc(texts, func(text string) bool { return len(text) > wire.MaxAddress }) {
			t.Errorf("%d members: an entry is longer than an address", n)
		}
		addrs, got := splitUnlinked(append(texts, addr))
		if !slices.Equal(addrs, []string{addr}) || !slices.Equal(got, ids[:min(n, MaxUnlinked)]) {
			t.Errorf("%d members: got %q and %x", n, addrs, got)
		}
		ids = append(ids, uint32(n)*0x9e3779b9)
	}
}

func TestSplitUnlinked(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][]uint32{
		"unlinked:01020304ffffffff": {0x01020304, 0xffffffff},
		"unlinked:0102030405":       {0x01020304},
		"unlinked:":                 nil,
		"unlinked:010203040":        nil,
		"unlinked:01020304zz":       nil,
	} {
		if addrs, got := splitUnlinked([]string{text}); len(addrs) > 0 || !slices.Equal(got, want) {
			t.Errorf("%q: got %q and %x, want %x", text, addrs, got, want)
		}
	}
}

func FuzzSplitUnlinked(f *testing.F) {
	f.Add("/ip4/192.0.2.7/tcp/4001 unlinked:01020304 unlinked:0z")
	f.Add(unlinkedPrefix + strings.Repeat("0a", 4*MaxUnlinked+4))
	f.Fuzz(func(t *testing.T, text string) {
		addrs, ids := splitUnlinked(strings.Split(text, " "))
		if len(ids) > MaxUnlinked {
			t.Fatalf("%d members", len(ids))
		}
		sameAddrs, sameIDs := splitUnlinked(slices.Concat(addrs, joinUnlinked(ids)))
		if !slices.Equal(sameAddrs, addrs) || !slices.Equal(sameIDs, ids) {
			t.Errorf("%q and %x became %q and %x", addrs, ids, sameAddrs, sameIDs)
		}
	})
}
