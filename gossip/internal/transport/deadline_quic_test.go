package transport

import (
	"testing"
	"time"

	"github.com/quic-go/quic-go"
)

func TestAcknowledgementsCountOnlyBehindALongQueue(t *testing.T) {
	t.Parallel()
	var stats quic.ConnectionStats
	path := queuedPath{stats: func() quic.ConnectionStats { return stats }}
	for _, c := range []struct {
		what     string
		received uint64
		rtt      time.Duration
		want     bool
	}{
		{"a silent stream on a quick path", 100, 200 * time.Millisecond, false},
		{"acknowledgements behind a queue", 140, 4 * time.Second, true},
		{"a peer that has died behind a queue", 140, 4 * time.Second, false},
	} {
		stats, path.heard = quic.ConnectionStats{BytesReceived: c.received, LatestRTT: c.rtt}, 0
		if path.check(5 * time.Second); (path.heard != 0) != c.want {
			t.Errorf("%s: counted as a sign of life: %t", c.what, !c.want)
		}
	}
}
