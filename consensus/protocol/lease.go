package protocol

import (
	"fmt"
	"strconv"
	"strings"
)

// Leases is flooded by a peer that took or finished shards of the pooled data (share: shards), and tells a new
// neighbour all of them. Without a list it says which pass is under way.
type Leases struct {
	Epoch uint64
	Pass  uint64 // over the data, from 1 on; every earlier one is complete
	List  []Lease
}

// Lease says how far a shard is in a pass and who works on it. Several peers may: that costs time and does no harm.
type Lease struct {
	Shard  int
	Issued int  // how often it was taken in this pass
	Holder Peer // who took it last; empty: nobody
	Done   int  // samples of it that were trained, from its first one on
}

// MaxShards bounds the number of shards: every peer holds a lease of each.
const MaxShards = 4096

// MaxLeases is the length of the longest list of leases in one message.
const MaxLeases = 96

// Merge is what is known to a peer that has heard both. In whatever order and however often leases arrive, everybody
// ends up with the same.
func (l Lease) Merge(other Lease) Lease {
	done := max(l.Done, other.Done)
	if other.Issued > l.Issued || (other.Issued == l.Issued && other.Holder > l.Holder) {
		l = other
	}
	l.Done = done
	return l
}

func (Leases) message() {}

func (l Lease) text() string {
	return fmt.Sprintf("%d:%d:%s:%d", l.Shard, l.Issued, escape(l.Holder), l.Done)
}

// String returns the canonical line; leases are shard:issued:holder:done.
func (l Leases) String() string {
	line := newLine("leases").uint("epoch", l.Epoch).uint("pass", l.Pass)
	if len(l.List) == 0 {
		return line.String()
	}
	texts := make([]string, len(l.List))
	for i, lease := range l.List {
		texts[i] = lease.text()
	}
	return line.put("list", strings.Join(texts, ",")).String()
}

// leases reads what Leases.String wrote.
func (f *fields) leases(key string) []Lease {
	var all []Lease
	for _, text := range f.list(key) {
		parts := strings.Split(text, ":")
		if len(parts) != 4 {
			f.fail("lease %q is not shard:issued:holder:done", text)
			return nil
		}
		holder, err := unescape(parts[2])
		l := Lease{Holder: holder}
		for i, number := range []*int{&l.Shard, &l.Issued, nil, &l.Done} {
			if number != nil && err == nil {
				*number, err = strconv.Atoi(parts[i])
			}
		}
		if err != nil {
			f.fail("lease %q: %w", text, err)
			return nil
		}
		all = append(all, l)
	}
	return all
}
