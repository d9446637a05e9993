// Package sequence lets the processes of one command train one model each, in order, as the stages of a shell script
// do.
//
// A node trains one model, so each training has its own node, and the command outlasts all but the last. Each process
// asks a Gate before it attaches. If it begins the next training, the gate ends the current node, and answers when the
// next one listens. If the command starts again, the gate tells the processes of the finished trainings to exit.
package sequence

import (
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"github.com/starling-ml/starling/internal/environ"
)

// Variable gives a script the path of the gate's socket.
const Variable = "STARLING_GATE"

// Config configures a Gate.
type Config struct {
	Finished int // the number of trainings that an earlier agent has finished
	// Known has the process of each of those, and perhaps that of the current training.
	Known []Identity
	// Attaches is called before a process attaches. The next agent needs known.
	Attaches func(known []Identity)
	// Skips is called before the process of a finished training exits.
	Skips func() error
	// TakesAllSteps is called when the attached process finds that its loop cannot skip steps, and so cannot resume.
	TakesAllSteps func()
}

// A Script is the supervisor of the command.
type Script interface {
	// Completed reports whether the current training has reached its end.
	Completed() bool
	// HandOver ends the current node, and lets the command run on. It reports false if the node is ending already.
	HandOver() bool
	// Abandon ends a command that no node has taken over.
	Abandon()
}

// A Gate admits the processes of a command. It is safe for concurrent use.
type Gate struct {
	config   Config
	dir      string
	listener net.Listener
	opened   chan bool // receives whether the next node listens

	mu       sync.Mutex
	script   Script
	finished int
	known    []Identity // by training; only the goroutine of serve uses it
	passed   int        // the finished trainings that this start of the command has passed
	last     request    // of the process that has last attached in this start; zero if none has
	waiting  bool       // that process waits for the next node
}

type request struct {
	PID       int      `json:"pid"`
	Arguments []string `json:"arguments"`
	Variables []string `json:"variables"` // NAME=VALUE
	Starts    bool     `json:"starts"`    // the process does not attach yet, and asks only for reply.Passed

	TakesAllSteps bool `json:"takes_all_steps"` // see Config; the reply is empty
}

type reply struct {
	Skip   bool   `json:"skip"`
	Error  string `json:"error"`
	Passed int    `json:"passed"` // the trainings of the command before this process, on which its seed depends
}

// Open starts to listen. The caller must call Close.
func Open(c Config) (*Gate, error) {
	dir, err := environ.SocketDir()
	if err != nil {
		return nil, err
	}
	g := &Gate{config: c, dir: dir, finished: c.Finished, known: c.Known, opened: make(chan bool, 1)}
	if g.listener, err = net.ListenUnix("unix", &net.UnixAddr{Name: g.Socket(), Net: "unix"}); err != nil {
		return nil, errors.Join(err, os.Remove(dir))
	}
	go g.serve()
	return g, nil
}

// Socket returns the value of Variable.
func (g *Gate) Socket() string { return filepath.Join(g.dir, "gate.sock") }

// SocketDir creates a private folder that has the same path for each node, since the command's variables cannot change.
func (g *Gate) SocketDir() (string, error) {
	dir := filepath.Join(g.dir, "n")
	return dir, os.Mkdir(dir, 0o700)
}

// serve answers one process at a time. A process reports a connection that ends without a reply.
func (g *Gate) serve() {
	const maxRequest = 16 << 20 // more than the arguments of any process
	defer g.listener.Close()
	for {
		conn, err := g.listener.Accept()
		if err != nil {
			return
		}
		var r request
		if json.NewDecoder(io.LimitReader(conn, maxRequest)).Decode(&r) == nil {
			_ = json.NewEncoder(conn).Encode(g.answer(r)) //nolint:errchkjson // see above
		}
		_ = conn.Close()
	}
}

var (
	errConcurrent = errors.New("two processes of the command train at once: start them one after the other")
	errUnknown    = errors.New("the command has started again with other arguments for a training that has finished: " +
		"restore them, or begin a new run with --fresh")
	errEnded = errors.New("the run has ended before this training of the command")
)

func (g *Gate) countPassed() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.last.PID != 0 && g.script.Completed() {
		return g.passed + 1
	}
	return g.passed
}

func (g *Gate) answer(r request) reply {
	if r.Starts {
		return reply{Passed: g.countPassed()}
	}
	if r.TakesAllSteps {
		g.config.TakesAllSteps()
		return reply{}
	}
	v, err := g.decide(r)
	switch {
	case err != nil:
	case v == skip:
		err = g.config.Skips()
	case v == advance && !<-g.opened:
		err = errEnded
	default:
		g.config.Attaches(g.known)
	}
	if err != nil {
		return reply{Error: err.Error()}
	}
	return reply{Skip: v == skip}
}

// A verdict says to which training a process belongs.
type verdict int

const (
	attach  verdict = iota // to the current one
	skip                   // to a finished one
	advance                // to the next one
)

func (g *Gate) decide(r request) (verdict, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	id := identify(r)
	if g.passed < g.finished { // the command may itself leave out a finished training
		at := id.among(g.known[min(g.passed, len(g.known)):])
		if at < 0 {
			return attach, errUnknown
		}
		if g.passed += at; g.passed < g.finished {
			g.passed++
			return skip, nil
		}
	}
	isUnfinished := !g.script.Completed()
	v := attach
	switch {
	case g.last.PID == 0 || g.last.PID == r.PID:
	case isUnfinished && runs(g.last.PID):
		return v, errConcurrent
	case isUnfinished && slices.Equal(g.last.Arguments, r.Arguments): // the command repeats a process that has failed
	case !g.script.HandOver():
		return v, errEnded
	default:
		v = advance
		g.finished++
		g.passed++
		g.waiting = true
	}
	g.last = r
	g.known = append(g.known[:min(g.finished, len(g.known))], id)
	return v, nil
}

func runs(pid int) bool {
	process, err := os.FindProcess(pid)
	return err == nil && process.Signal(syscall.Signal(0)) == nil
}

// Starting is called by the supervisor before each start of the command.
func (g *Gate) Starting(s Script) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.script = s
	g.passed = 0
	g.last = request{}
}

// Waiting returns the supervisor if its command waits for the next node, and otherwise nil. g may be nil.
func (g *Gate) Waiting() Script {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.waiting {
		return nil
	}
	return g.script
}

// Proceed lets the waiting process attach to the next node.
func (g *Gate) Proceed() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting = false
	g.opened <- true
}

// Close stops listening, and ends a command that still waits. No node may be open.
func (g *Gate) Close() {
	_ = g.listener.Close() // serve may have closed it
	close(g.opened)
	if script := g.Waiting(); script != nil {
		script.Abandon()
	}
	_ = os.RemoveAll(g.dir) // it is in a temporary folder
}

// ErrUnattached is wrapped by the error of a node whose command has succeeded without any training.
var ErrUnattached = errors.New("ended without joining")
