package report

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/settings"
)

// Start prints the peer's identity, addresses and settings.
func (r *Reporter) Start(id consensus.Peer, addrs []string, httpAddr string, m *model.Model) {
	c := r.Agent
	r.Say("run        %s   peer %s   name %s", c.Run, id, c.Name)
	for _, address := range addrs {
		r.Say("listening  %s", address)
	}
	r.Say("task       %s, %d parameters (model id %s)",
		m.Source, m.Params, m.Signature().Hash().Short())
	if r.Task != nil && r.Task.Table() != "" {
		r.Say("data       %s", r.Task.Table())
		if text := r.Task.Text(); text != "" {
			r.Say("categories %s", text)
		}
		if s := r.Task.Spec; r.Task.Tuned() {
			r.Say("tuned      lr %s, schedule %s, weight decay %s (train.tune)", observe.Figure(s.LR, 2), s.Schedule.Kind,
				observe.Figure(s.WeightDecay, 2))
		}
		if dialect := r.Task.Dialect(); dialect != "" {
			r.Say("format     %s", dialect)
		}
		for _, text := range slices.Concat(r.Task.Warnings(), r.Doubts) {
			r.warn("W125", "warning", text)
		}
	}
	r.Say("recipe     %s   topology %s", c.Train.Recipe, c.Topology.Graph)
	if c.Train.Stop == (settings.Stop{}) && r.Task != nil {
		r.Say("ends       on Ctrl-C; set train.stop for a limit")
	}
	r.Say("access     %s", describeAccess(c.Access, r.RunKeyID))
	if httpAddr != "" {
		r.Say("status     http://%s   the dashboard; /metrics for Prometheus; in a terminal: %s",
			httpAddr, r.Command("status"))
	}
}

// describeAccess formats the admission rules.
func describeAccess(a config.Access, fingerprint string) string {
	var rules []string
	if fingerprint != "" {
		rules = append(rules, fmt.Sprintf("private, run key %s: peers without it are rejected", fingerprint))
	}
	if n := len(a.Allow); n > 0 {
		rules = append(rules, fmt.Sprintf("only the %d peers of access.allow may take part", n))
	}
	if len(rules) == 0 {
		return "open: anyone who can connect may read and change the model; to prevent that, create the run with " +
			"starling init --key run.key, or set access.key_file"
	}
	return strings.Join(rules, "; ")
}

// Diverged prints how to recover from a run that diverged.
func (r *Reporter) Diverged(err error) {
	notice.Rollback.Sayf(r.Say, "", "%v; this peer stopped sending its model so that it does not spread", err)
	remedy := "a lower train.lr, as in --set train.lr=" + observe.Figure(r.Agent.Train.LR/10, 2)
	if r.Task == nil {
		remedy = "a lower learning rate in the trainer, or clipped gradients"
	}
	if step := r.Meter.State(r.Now()).CheckpointStep; step > 0 {
		r.Say("resume from checkpoint step %d: start this peer again, perhaps with %s", step, remedy)
	} else {
		r.Say("look at this peer's data, and try %s", remedy)
	}
}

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
	r.Say("state      fetched the model of step %s from %s (%s in %.1f s)",
		withCommas(s.Steps), strings.Join(names, ", "), checkpoint.Size(s.Bytes), s.Took.Seconds())
	r.Meter.Emit(r.Now(), e)
}

// Served reports a state transfer to a joining peer.
func (r *Reporter) Served(e gossip.Served) {
	r.Meter.Emit(r.Now(), observe.StateServe{
		Peer: string(e.To), Step: e.Snapshot.Steps, Bytes: e.Bytes, Took: observe.Number(e.Took.Seconds()),
	})
	r.Say("state      sent the model of step %s to %s (%s in %.1f s)",
		withCommas(e.Snapshot.Steps), e.Name, checkpoint.Size(e.Bytes), e.Took.Seconds())
}

// counted formats a count with its noun, as in "1 peer" or "2 peers".
func counted(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// withCommas formats n with thousands separators.
func withCommas(n uint64) string {
	digits := strconv.FormatUint(n, 10)
	for at := len(digits) - 3; at > 0; at -= 3 {
		digits = digits[:at] + "," + digits[at:]
	}
	return digits
}
