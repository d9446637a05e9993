package membership

import (
	"reflect"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"

	"github.com/starling-ml/starling/wire"
)

const (
	// copies is the number of times that an unchanged packet is published in a row. A member may miss the first while
	// it joins the topic.
	copies = 3
	// refreshPeriods is the number of announcement periods after which an unchanged packet is published again.
	refreshPeriods = 20
)

// repeatFilter withholds a summary or details that all members already have. Members keep the latest packet of each
// peer, and no failure detector reads them.
type repeatFilter struct {
	last     wire.Packet
	arrivals uint64 // table.arrivals when last was first published
	sent     int
	sentAt   time.Time
}

// pass reports whether to publish a packet, and if so counts it as published.
func (f *repeatFilter) pass(packet wire.Packet, arrivals uint64, now time.Time, period time.Duration) bool {
	if arrivals != f.arrivals || !reflect.DeepEqual(packet, f.last) {
		*f = repeatFilter{last: packet, arrivals: arrivals}
	}
	if f.sent >= copies && now.Sub(f.sentAt) < refreshPeriods*period {
		return false
	}
	f.sent, f.sentAt = f.sent+1, now
	return true
}

// publishNews publishes a packet unless the filter withholds it.
func (s *Service) publishNews(topic *pubsub.Topic, packet wire.Packet, filter *repeatFilter) {
	if filter.pass(packet, s.table.arrivals.Load(), time.Now(), s.control.period()) {
		s.publish(topic, packet)
	}
}
