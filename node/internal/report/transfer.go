package report

import (
	"strconv"
	"strings"

	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/observe"
)

// Fetched reports a completed state transfer.
func (r *Reporter) Fetched(s gossip.State) {
	e := observe.StateFetch{
		Outcome: "fetched", Origin: string(s.Origin), Round: s.Round, Step: s.Steps, Bytes: s.Bytes,
		Took: observe.Number(s.Took.Seconds()),
	}
	var names []string
	for _, donor := range s.Donors {
		e.Donors = append(e.Donors, string(donor))
		names = append(names, r.Members.Name(donor))
	}
	r.Say("state      fetched step %s from %s: %s in %.1f s, checksum ok",
		withCommas(s.Steps), strings.Join(names, ", "), checkpoint.Size(s.Bytes), s.Took.Seconds())
	r.Meter.Emit(r.Now(), e)
}

// Served reports a state transfer to a joining peer.
func (r *Reporter) Served(e gossip.Served) {
	r.Meter.Emit(r.Now(), observe.StateServe{
		Peer: string(e.To), Step: e.Snapshot.Steps, Bytes: e.Bytes, Took: observe.Number(e.Took.Seconds()),
	})
	r.Say("served     %s with the state of step %s: %s in %.1f s",
		e.Name, withCommas(e.Snapshot.Steps), checkpoint.Size(e.Bytes), e.Took.Seconds())
}

// withCommas formats n with thousands separators.
func withCommas(n uint64) string {
	digits := strconv.FormatUint(n, 10)
	for at := len(digits) - 3; at > 0; at -= 3 {
		digits = digits[:at] + "," + digits[at:]
	}
	return digits
}
