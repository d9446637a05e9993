package settings

// Link models a peer's network connection.
type Link struct {
	// Latency is the one-way delay from the end of a transmission to its arrival.
	Latency Duration `yaml:"latency,omitempty"`
	// Jitter is the maximum random deviation from the latency.
	Jitter Duration `yaml:"jitter,omitempty"`
	// Up is the bandwidth of the uplink, which sends one message at a time. 0 means no limit.
	Up Rate `yaml:"up,omitempty"`
	// Loss is the percentage of the peer's estimates that are dropped. The peer resends those that the recipe needs.
	Loss Percent `yaml:"loss,omitempty"`
}

// IsZero reports whether no field is set.
func (l Link) IsZero() bool { return l == Link{} }
