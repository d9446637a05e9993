package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/internal/report"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/observe/dashboard"
)

// observers holds the outputs through which a node is monitored.
type observers struct {
	meter         *observe.Meter
	metrics       *observe.Metrics
	log           *observe.Log          // nil if disabled
	server        *observe.Server       // nil if disabled
	board         *dashboard.Board      // nil without a server
	ready         atomic.Pointer[error] // the answer of /readyz
	trained       atomic.Bool           // this process has completed a step
	inherited     atomic.Uint64         // under the run's clock, the steps in the estimate that other peers have trained
	finished      atomic.Bool           // this peer has reached the end of its training
	counters      counters
	scriptMetrics report.ScriptMetrics
}

func (n *Node) openObservers() (err error) {
	c := n.config
	source := observe.Source{Run: c.Run, Peer: string(n.ID()), Name: c.Name, Start: n.origin}
	n.metrics = observe.NewMetrics(observe.BuildInfo{Version: n.options.Version, Revision: n.options.Revision})
	meter := observe.MeterConfig{Source: source, Metrics: n.metrics}
	if c.Observe.Events.File != "" {
		if n.log, err = n.openLog(source); err != nil {
			return err
		}
		n.metrics.SetDropped("events", n.log.Dropped)
		meter.Sink = n.log
	}
	n.meter = observe.NewMeter(meter)
	n.metrics.SetRun(observe.RunInfo{
		Run: c.Run, Recipe: string(c.Train.Recipe), Topology: string(c.Topology.Graph),
		ModelHash: n.model.Signature().Hash().Short(),
	})
	return n.openServer()
}

func (n *Node) openLog(source observe.Source) (*observe.Log, error) {
	events := n.config.Observe.Events
	level, err := observe.ParseLevel(events.Level)
	if err != nil {
		return nil, err
	}
	return observe.OpenLog(observe.LogConfig{
		Source: source, Level: level, Path: string(events.File),
		RotateBytes: int64(events.Rotate), Keep: events.Keep,
		Told: func(err error) {
			if err != nil {
				notice.Warning.Sayf(n.options.Say, "events",
					"are lost: %v; training continues; free some space or set observe.events.file", err)
				return
			}
			n.options.Say("events     written to %s: recovered", events.File)
		},
	})
}

// Reasons for /readyz to fail. A peer without neighbours is ready.
var (
	errStarting = errors.New("starting")
	errJoining  = errors.New("joining: fetching the state of the run")
	errEnding   = errors.New("ending")
)

// updateReadiness sets the answer of /readyz.
func (l *loop) updateReadiness() {
	switch {
	case !l.trains():
		l.ready.Store(&errEnding)
	case l.machine.AwaitsState():
		l.ready.Store(&errJoining)
	case l.machine.Fetching():
		l.ready.Store(&errJoining)
		l.report.FetchStarted()
	case *l.ready.Load() != nil:
		l.ready.Store(new(error))
	}
}

func (n *Node) openServer() (err error) {
	n.ready.Store(&errStarting)
	if n.config.Observe.HTTP == "" {
		return nil
	}
	n.server, err = observe.Listen(observe.ServerConfig{
		Addr: n.config.Observe.HTTP, PasswordFile: string(n.config.Observe.PasswordFile),
		Hosts: n.config.Observe.Hosts, Gatherer: n.metrics.Registry(), State: n.State,
		Ready: func() error { return *n.ready.Load() }, Log: n.options.Log, Page: dashboard.Page(),
	})
	if _, ok := errors.AsType[*net.OpError](err); ok {
		return fmt.Errorf("%w; choose another port, or --http \"\" for none", err)
	}
	if err != nil {
		return configError{err}
	}
	if t := n.config.Testnet; t != nil && t.Control {
		n.handleControl()
	}
	n.server.Handle("GET "+DoctorPath, http.HandlerFunc(n.serveDoctor))
	n.board = dashboard.New(n.server, nil)
	n.server.Start()
	return nil
}

// httpCloseTimeout bounds the wait for requests in progress at shutdown.
const httpCloseTimeout = time.Second

func (n *Node) closeObservers() {
	ctx, cancel := context.WithTimeout(context.Background(), httpCloseTimeout)
	defer cancel()
	if n.server != nil {
		n.endDashboard()
		n.board.Close()
		if err := n.server.Close(ctx); err != nil {
			n.options.Say("close the http server: %v", err)
		}
	}
	if n.log != nil {
		if err := n.log.Close(); err != nil {
			n.options.Say("%v", err)
		}
	}
}

// endDashboard shows the final state, and stores the page for starling dashboard. An agent that has not trained keeps
// the page of its previous run.
func (n *Node) endDashboard() {
	trained := n.trained.Load()
	if trained {
		n.sampleMesh()
	}
	switch launched := n.speaker != nil; { // users of starling run know peers, not agents
	case n.finished.Load() && launched:
		n.board.End("training has finished")
	case n.finished.Load():
		n.board.End("the agent has finished")
	case launched:
		n.board.End(n.config.Name + " has stopped")
	default:
		n.board.End("the agent has stopped")
	}
	if !trained || n.store == nil || n.config.Testnet != nil {
		return
	}
	path := filepath.Join(string(n.config.Checkpoint.Dir), dashboard.RecordFile)
	if err := disk.Replace(path, func(f *os.File) error { return n.board.Save(f) }); err != nil {
		n.options.Say("dashboard  cannot be opened after this run: %v", err)
	}
}

// observe passes an effect to the event log, the counters, the console and Options.Watch.
func (l *loop) observe(now consensus.Time, effect consensus.Effect, took consensus.Duration) {
	body := observe.FromEffect(effect, took)
	if p, ok := body.(observe.Publish); ok && p.Bytes == 0 { // the machine knows the size only of fragments
		p.Bytes, p.Whole = l.frameBytes, int64(l.wireFormat().EstimateSize())
		body = p
	}
	if body != nil {
		l.meter.Emit(now, body)
	}
	l.counters.addEffect(effect)
	l.report.Effect(effect, took)
	if _, ended := effect.(consensus.Ended); ended {
		l.updateProgress() // members may leave before the next tick
	}
	if l.options.Watch != nil {
		l.options.Watch(now, effect, took)
	}
}

func (l *loop) status() report.Status {
	s := l.Standing()
	status := report.Status{
		Steps: l.machine.Steps(), Joining: l.machine.AwaitsState(), Links: s.Links, Status: l.machine.Status(),
		Unreachable: l.unreachable, Suspects: s.Suspects, Idle: l.idle() || !l.trains(),
		Shared: l.sharedPath, SavingShared: l.sharedDue || l.saving && l.savingShared,
	}
	if j, clocked := l.machine.Job(); clocked {
		status.Progress = new(report.Progress(j))
	}
	return status
}
