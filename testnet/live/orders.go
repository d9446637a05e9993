package live

import (
	"fmt"
	"slices"

	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/observe/dashboard"
	"github.com/starling-ml/starling/testnet"
)

// maxFactor is the most by which a page may slow a peer.
const maxFactor = 1000

// order checks an order of a page and waits until the runtime has taken it.
func (m *monitor) order(o dashboard.Order) error {
	m.mu.Lock()
	vertex := slices.IndexFunc(m.peers, func(p peer) bool { return p.last.Peer == o.Peer && o.Peer != "" })
	m.mu.Unlock()
	a := testnet.Action{Do: testnet.ActionKind(o.Do), Peer: vertex, Factor: o.Factor}
	switch {
	case vertex < 0:
		return fmt.Errorf("cannot %s peer %.64q: it is not in this run", o.Do, o.Peer)
	case a.Do == testnet.Slow && !(a.Factor >= 1 && a.Factor <= maxFactor):
		return fmt.Errorf("cannot slow a peer by a factor of %g: use 1 to %d", a.Factor, maxFactor)
	}
	return m.submit(a)
}

// forward submits the orders of the plan's own channel, such as those of the demo's keys.
func (m *monitor) forward(orders <-chan testnet.Action) {
	for {
		select {
		case a := <-orders:
			_ = m.submit(a) // a refused key has no effect
		case <-m.ended:
			return
		}
	}
}

func (m *monitor) submit(a testnet.Action) error {
	m.ordering.Lock()
	defer m.ordering.Unlock()
	if reason := m.objection(a); reason != "" {
		return fmt.Errorf("cannot %s peer %s: %s", a.Do, m.plan.PeerName(a.Peer), reason)
	}
	select {
	case m.orders <- a:
		m.record(a) // before the next order is checked
		return nil
	case <-m.ended:
		return errEnded
	}
}

// objection returns why an order must be refused, or "".
func (m *monitor) objection(a testnet.Action) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch p := &m.peers[a.Peer]; {
	case a.Do == testnet.Restart && !p.stopped:
		return "it was not killed"
	case a.Do != testnet.Restart && p.stopped:
		return "it is gone; restart it first"
	case a.Do == testnet.Kill && !m.anotherRemains(a.Peer):
		return "the run needs one peer at its end; restart another first"
	}
	return ""
}

// anotherRemains reports whether an honest peer other than the given one will be running after the rest of the
// schedule. The caller holds mu.
func (m *monitor) anotherRemains(vertex int) bool {
	remains := make([]bool, len(m.peers))
	for v := range m.peers {
		remains[v] = !m.peers[v].stopped && m.peers[v].last.Status != observe.Gone
	}
	for _, a := range m.plan.Actions {
		stops := a.Do == testnet.Kill || a.Do == testnet.Leave || a.Do == testnet.Finish
		starts := a.Do == testnet.Restart || a.Do == testnet.Join
		if a.At >= m.now && a.At <= m.plan.Stop.Time && (stops || starts) {
			remains[a.Peer] = starts
		}
	}
	for v, attacks := range m.plan.Attackers() {
		if remains[v] && v != vertex && !attacks {
			return true
		}
	}
	return false
}
