package manifest

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/plan"
	"github.com/starling-ml/starling/topology"
)

// check reports the errors that the schema cannot express: references, limits across keys, and features that the
// runtime lacks. It returns the graph that it checked, or nil if the topology is invalid.
func (l *Loaded) check() *topology.Graph {
	if l.Document.Has("name") && strings.TrimSpace(l.Name) == "" {
		l.Document.Problem("name", "empty", "name the network; folders and reports use the name")
	}
	if strings.ContainsFunc(l.Output.Dir, unicode.IsControl) {
		l.Document.Problem("output.dir", "has a control character: a backslash in double quotes starts an escape sequence",
			"put the path in single quotes, or write / instead")
	}
	if l.Peers.Count < 1 {
		return nil // reported already, and everything depends on it
	}
	l.checkScript()
	graph := l.Topology.Check(l.Document, "topology", l.Peers.Count, l.Train.Schedule)
	l.graph = graph // selectors use its names
	if !l.samePeers {
		l.checkPeers()
	}
	if graph != nil {
		l.Train.Check(l.Document, "train", graph)
	}
	if l.Train.Stop.Time == 0 {
		l.Document.Problem("train.stop.time", "missing", "say how long the network runs, as in time: 60s")
	}
	if key, ok := l.hasTarget(); l.UntilTarget && !ok {
		l.Document.Problem("until_target", "there is no target", "set "+key+", or remove until_target")
	}
	if !l.samePeers {
		l.checkBounds()
		l.checkRuntime()
		l.checkSchedule()
	}
	return graph
}

// checkChoices checks the sections that are common to all runs: cases, sweep, tune, quick and expect.
func (l *Loaded) checkChoices() {
	l.checkCases()
	l.checkSweep()
	l.checkTune()
	l.checkRuns()
	l.checkQuick()
	axes, recipes := l.axes(), l.recipes()
	for i := range l.Expect {
		l.checkExpectation(i, axes, recipes)
	}
}

// checkPeers reports invalid groups, step time distributions and data partitions.
func (l *Loaded) checkPeers() {
	base := l.Peers.Defaults.Compute.Step.Duration
	if base == 0 {
		l.Document.Problem("peers.defaults.compute.step", "must be a time", "write it as in 40ms")
		return
	}
	l.Peers.Defaults.Compute.Check(l.Document, "peers.defaults.compute", base)
	l.Peers.Defaults.Data.Check(l.Document, "peers.defaults.data")
	l.Train.CheckPooled(l.Document, "train", "peers.defaults.data", l.Peers.Defaults.Data)
	selectors := l.newResolver(l.Seed)
	seen := map[string]bool{}
	for i, g := range l.Peers.Groups {
		path := l.groupPath(i)
		if seen[g.Name] {
			l.Document.Problem(path+".name", fmt.Sprintf("two groups are called %q", g.Name), "rename one")
		}
		seen[g.Name] = true
		members, err := selectors.resolve(g.Select)
		l.Document.Check(path+".select", err)
		selectors.groups[g.Name] = members
		peer := l.peerOf(i)
		peer.Compute.Check(l.Document, path+".compute", base)
		peer.Data.Check(l.Document, path+".data")
		l.Train.CheckPooled(l.Document, "train", path+".data", peer.Data)
		if peer.Data.Partition != l.Peers.Defaults.Data.Partition {
			l.Document.Problem(path+".data.partition", "all peers must use the same partition",
				"set it in peers.defaults.data")
		}
	}
}

// newResolver returns a selector resolver with no groups.
func (l *Loaded) newResolver(root uint64) *resolver {
	return &resolver{
		count: l.Peers.Count, groups: map[string][]int{}, random: seed.Stream(root, "choose"), named: l.vertices(),
	}
}

// groupPath is the path of a group in the document.
func (l *Loaded) groupPath(i int) string {
	name := l.Peers.Groups[i].Name
	if _, err := strconv.Atoi(name); err == nil || name == "" || strings.Contains(name, ".") {
		name = strconv.Itoa(i)
	}
	return "peers.groups." + name
}

// peerOf returns the defaults merged with a group's settings.
func (l *Loaded) peerOf(group int) Peer {
	peer := l.Peers.Defaults
	l.Document.Overlay(l.groupPath(group), &peer)
	return peer
}

// checkRuntime reports settings that only the virtual runtime supports.
func (l *Loaded) checkRuntime() {
	if l.Runtime == plan.VirtualTime {
		return
	}
	if l.Document.Has("peers.mixing") {
		l.Document.Problem("peers.mixing", fmt.Sprintf("runtime %s has real mixing", l.Runtime),
			l.orVirtual("remove it, or use runtime: virtual"))
	}
	l.checkRealLink("peers.defaults.link")
	for i := range l.Peers.Groups {
		l.checkRealLink(l.groupPath(i) + ".link")
	}
}

const (
	// minRealRate is gossip.LeastBandwidth, the lowest limit that an agent accepts.
	minRealRate = settings.Rate(100e3)
	// maxRealDelay lets agents complete a handshake before it times out.
	maxRealDelay = settings.Duration(500 * time.Millisecond)
)

// checkRealLink reports the settings of a link that real agents cannot have.
func (l *Loaded) checkRealLink(path string) {
	var link settings.Link
	l.Document.Overlay(path, &link)
	l.checkDuration(path+".latency", link.Latency, maxRealDelay)
	l.checkDuration(path+".jitter", link.Jitter, maxRealDelay/2)
	if link.Loss > 0 {
		l.Document.Problem(path+".loss", fmt.Sprintf("runtime %s cannot drop estimates", l.Runtime),
			l.orVirtual("remove it, or use runtime: virtual"))
	}
	for key, rate := range map[string]settings.Rate{".up": link.Up, ".down": link.Down} {
		if rate > 0 && rate < minRealRate {
			l.Document.Problem(path+key, fmt.Sprintf("%s is less than %s, the least for real agents", rate, minRealRate),
				"raise it, or use 0 for no limit")
		}
	}
}

func (l *Loaded) checkSchedule() {
	selectors := l.newResolver(l.Seed)
	for i, g := range l.Peers.Groups {
		members, err := selectors.resolve(g.Select)
		if err != nil {
			return // reported with the group
		}
		selectors.groups[l.Peers.Groups[i].Name] = members
	}
	for i := range l.Schedule {
		p := &l.Schedule[i]
		path := "schedule." + strconv.Itoa(i)
		p.check(l.Document.Has(path+".link"), func(key, what, hint string) { l.Document.Problem(path+"."+key, what, hint) })
		l.checkSupported(path, p)
		if p.Do == plan.Partition {
			_, err := p.partition(0, selectors)
			l.Document.Check(path+".groups", err)
		} else if p.Peers != "" {
			_, err := selectors.resolve(p.Peers)
			l.Document.Check(path+".peers", err)
		}
		if stop := l.Train.Stop.Time; stop > 0 && p.At > stop {
			l.Document.Problem(path+".at", fmt.Sprintf("%s is after the end of the run at %s", p.At, stop),
				"let the run take longer, or remove it")
		}
	}
}

// checkSupported reports a scheduled action that the runtime does not support.
func (l *Loaded) checkSupported(path string, p *Perturbation) {
	switch do := p.Do; {
	case l.Runtime == plan.InProcess && (do == plan.Pause || do == plan.Resume):
		l.Document.Problem(path+".do", fmt.Sprintf("runtime %s cannot %s a peer", l.Runtime, do),
			"use runtime: process or virtual")
	case l.Runtime != plan.VirtualTime && do == plan.Partition:
		l.Document.Problem(path+".do", fmt.Sprintf("runtime %s cannot partition the network", l.Runtime),
			l.orVirtual("use runtime: virtual"))
	case l.Runtime != plan.VirtualTime && do == plan.Finish:
		l.Document.Problem(path+".do", fmt.Sprintf("runtime %s cannot make a peer finish", l.Runtime),
			l.orVirtual("use runtime: virtual, or do: leave"))
	case l.Runtime != plan.VirtualTime && p.Rewind != 0:
		l.Document.Problem(path+".rewind", fmt.Sprintf("runtime %s cannot rewind a peer", l.Runtime),
			l.orVirtual("use runtime: virtual"))
	case l.Runtime != plan.VirtualTime && do == plan.Relink:
		l.Document.Problem(path+".do", fmt.Sprintf("runtime %s cannot change a link", l.Runtime),
			l.orVirtual("use runtime: virtual"))
	}
}
