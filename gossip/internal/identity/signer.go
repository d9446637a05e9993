package identity

import (
	"sync"
	"time"

	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// Signer issues the local peer's records. It is safe for concurrent use.
type Signer struct {
	host *transport.Host

	mu   sync.Mutex
	last Record
}

// NewSigner starts a new incarnation of the host's identity and signs its first record.
func NewSigner(h *transport.Host, name string) (*Signer, error) {
	s := &Signer{host: h}
	s.last.Member = wire.Member{Run: h.Format.Run, Incarnation: uint64(time.Now().UnixNano()), Name: name}
	_, err := s.Next(false)
	return s, err
}

// Next signs a record with the host's current addresses that supersedes all earlier ones.
func (s *Signer) Next(leaving bool) (Record, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.last.Member
	m.Beat, m.Leaving, m.Addrs = m.Beat+1, leaving, s.host.DialableAddrs()
	r, err := Sign(s.host.Peerstore().PrivKey(s.host.ID()), s.host.Format, m)
	if err == nil {
		s.last = r
	}
	return r, err
}

// Latest returns the last record signed.
func (s *Signer) Latest() Record {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}
