package reach

import (
	"errors"
	"fmt"
	"io"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/gossip/internal/admission"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
)

// Config configures a Service.
type Config struct {
	Relay      bool    // relay for other members
	RelayLimit float64 // bytes per second; 0: none
	MaxMembers int

	// Members returns the live members.
	Members func() []identity.Record
	// Greet dials a peer and completes a handshake.
	Greet func(peer.AddrInfo) error
	// OnChange is called when the host's addresses have changed. It must not block.
	OnChange func()
}

// Service makes one host reachable. It is safe for concurrent use.
type Service struct {
	host      *transport.Host
	admission *admission.Controller
	config    Config
	closers   []io.Closer

	forwarder    *forwarder
	reservations *reservations
	mappings     *mappings
	puncher      *puncher
	tester       *tester
}

// New returns a service for a host that has transport.Config.Relay set.
func New(h *transport.Host, a *admission.Controller, c Config) *Service {
	s := &Service{host: h, admission: a, config: c, forwarder: newForwarder(h, a, c.RelayLimit)}
	s.reservations, s.mappings = newReservations(s), &mappings{service: s}
	s.puncher, s.tester = newPuncher(s), newTester(s)
	return s
}

// Start serves the protocols and begins to look for relays. Call Close even if it fails.
func (s *Service) Start() error {
	if s.config.Relay {
		relay, err := s.forwarder.start(s.config.MaxMembers)
		if err != nil {
			return fmt.Errorf("start the relay: %w", err)
		}
		s.closers = append(s.closers, relay)
	}
	if err := s.puncher.start(); err != nil {
		return fmt.Errorf("start hole punching: %w", err)
	}
	if err := s.tester.start(); err != nil {
		return fmt.Errorf("start AutoNAT: %w", err)
	}
	s.host.OnConnectionChange(func(peer.ID) { s.Wake() })
	s.host.Go(s.reservations.run)
	return nil
}

// Wake makes the service look for relays now. Call it after each handshake.
func (s *Service) Wake() { transport.Signal(s.reservations.wake) }

// Close stops libp2p's services. Call it after the host has closed its connections, which ends their handlers.
func (s *Service) Close() error {
	var errs []error
	for _, closer := range s.closers {
		errs = append(errs, closer.Close())
	}
	return errors.Join(errs...)
}
