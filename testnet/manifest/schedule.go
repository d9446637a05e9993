package manifest

import (
	"cmp"
	"slices"
	"time"

	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/attack"
	"github.com/starling-ml/starling/testnet/plan"
)

// Perturbation is a schedule entry: an action on some peers, once (at) or periodically (every). A peer whose first
// action is join is absent until then.
type Perturbation struct {
	// At is the time of a single action, from the start of the run.
	At settings.Duration `yaml:"at,omitempty" json:"at,omitempty"`
	// Every is the interval of a periodic action.
	Every settings.Duration `yaml:"every,omitempty" json:"every,omitempty"`
	// Until is when a periodic action stops. The default is the end of the run.
	Until settings.Duration `yaml:"until,omitempty" json:"until,omitempty"`
	// Do is the action. Finish, partition and link need runtime virtual; pause and resume need virtual or process.
	Do plan.ActionKind `yaml:"do" json:"do" jsonschema:"required"`
	// Peers selects the targets: "3", "4-7", "0, 2", a group name, all, or "random: k", which is drawn again at each
	// occurrence.
	Peers Selector `yaml:"peers,omitempty" json:"peers,omitempty"`
	// Groups lists the sides of a partition as selectors: [0-3, 4-7]. The remaining peers form another side.
	Groups []Selector `yaml:"groups,omitempty" json:"groups,omitempty"`
	// Compute is the factor on step times for do: slow. 1x restores the normal speed.
	Compute settings.Factor `yaml:"compute,omitempty" json:"compute,omitempty"`
	// Link holds the settings that do: link changes. Omitted keys keep the peer's configured values.
	Link settings.Link `yaml:"link,omitempty" json:"link,omitzero"`
	// Kind is the attack for do: attack. The value none ends an attack.
	Kind attack.Kind `yaml:"kind,omitempty" json:"kind,omitempty"`
	// For is the duration of a slow, pause, attack, partition or link action. By default it is not undone.
	For settings.Duration `yaml:"for,omitempty" json:"for,omitempty"`
	// RestartAfter is the delay after which killed peers restart.
	RestartAfter settings.Duration `yaml:"restart_after,omitempty" json:"restart_after,omitempty"`
	// Fresh makes restarted peers discard their checkpoints.
	Fresh bool `yaml:"fresh,omitempty" json:"fresh,omitempty"`
	// Rewind is how many of their newest checkpoints restarted peers lose. A simulated peer saves one per second. It needs
	// runtime virtual.
	Rewind int `yaml:"rewind,omitempty" json:"rewind,omitempty" jsonschema:"minimum=0,maximum=100"`
}

// check reports missing and inapplicable keys. hasLink says whether the entry has the key link, whose values may be 0.
func (p *Perturbation) check(hasLink bool, report func(key, what, hint string)) {
	if p.At > 0 && p.Every > 0 {
		report("every", "at and every are both given", "keep one")
	}
	if p.Until > 0 && p.Every == 0 {
		report("until", "until without every", "add every, or remove until")
	}
	if p.Do == plan.Slow && p.Compute == 0 {
		report("compute", "missing", "say how many times slower, as in compute: 2x")
	}
	if p.Do != plan.Slow && p.Compute != 0 {
		report("compute", "does not apply to do: "+string(p.Do), "remove it")
	}
	if (p.Do == plan.Partition) != (p.Groups != nil) {
		report("groups", "groups and do: partition go together", "list the sides, as in groups: [0-3, 4-7]")
	}
	if (p.Do == plan.Partition) == (p.Peers != "") {
		report("peers", p.peersProblem(), "select some, as in peers: 3 or 4-7")
	}
	if (p.Do == plan.Attack) != (p.Kind != "") {
		report("kind", "kind and do: attack go together", "name the attack, as in kind: sign-flip")
	}
	if p.Do == plan.Relink && !hasLink || p.Do != plan.Relink && !p.Link.IsZero() {
		report("link", "link and do: link go together", "change it as in link: {latency: 200ms, loss: 2%}")
	}
	reversible := []plan.ActionKind{plan.Slow, plan.Pause, plan.Attack, plan.Partition, plan.Relink}
	if p.For > 0 && !slices.Contains(reversible, p.Do) {
		report("for", "does not apply to do: "+string(p.Do), "killed peers come back with restart_after")
	}
	if p.RestartAfter > 0 && p.Do != plan.Kill {
		report("restart_after", "does not apply to do: "+string(p.Do), "remove it")
	}
	if p.Fresh && p.Do != plan.Restart && p.RestartAfter == 0 {
		report("fresh", "nothing is restarted here", "remove it")
	}
	if p.Rewind != 0 && (p.Fresh || p.Do != plan.Restart && p.RestartAfter == 0) {
		report("rewind", "no peer restarts from a checkpoint here", "remove it")
	}
}

// peersProblem returns the message for a missing or inapplicable peers key.
func (p *Perturbation) peersProblem() string {
	if p.Do == plan.Partition {
		return "does not apply to do: partition"
	}
	return "missing"
}

// times returns the occurrences of the entry in a run of the given length.
func (p *Perturbation) times(length time.Duration) []time.Duration {
	if p.Every == 0 {
		return []time.Duration{p.At.Std()}
	}
	until := length
	if p.Until > 0 {
		until = min(until, p.Until.Std())
	}
	var all []time.Duration
	for at := p.Every.Std(); at <= until; at += p.Every.Std() {
		all = append(all, at)
	}
	return all
}

// sortByTime sorts actions by time. Simultaneous actions keep the manifest's order.
func sortByTime(actions []plan.Action) []plan.Action {
	slices.SortStableFunc(actions, func(a, b plan.Action) int { return cmp.Compare(a.At, b.At) })
	return actions
}
