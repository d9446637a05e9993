package remote

import (
	"bufio"
	"cmp"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// link carries the messages of one trainer, and tracks whose turn it is.
type link struct {
	conn         net.Conn
	in           *bufio.Reader
	limit        int64        // largest size of a blob
	incompatible *atomic.Bool // set if the client reports that a restart would fail again
	log          func(values map[string]float64)
	messages     chan Message // the client's messages, except logs; closed when the link ends
	ended        chan struct{}
	once         sync.Once
	err          error // why the link ended; valid once messages is closed

	sink      atomic.Pointer[sink] // for the blob of the expected answer
	spool     string               // directory for the state of a bye; empty: it stays in memory
	sentBytes int64                // of the parameters that may precede that state
	spooled   *os.File             // that state; it belongs to the goroutine that calls next
	stopped   atomic.Bool          // the client was sent stop, so its state is not needed

	reader atomic.Pointer[link] // see reader.go

	// These belong to the goroutine that calls next.
	late       late
	duringStep bool

	mu        sync.Mutex
	streaming bool      // a message is being written without the lock
	agentTurn bool      // it is the agent's turn
	credit    int       // number of steps that the link still answers without asking the agent
	ahead     Step      // the sum of the steps that it has answered
	last      Place     // the position that it sent with the last of them
	began     time.Time // when the trainer's turn began

	hasHadTurn bool // the trainer, since it has attached
}

// Step describes what a trainer has done since the agent's last turn.
type Step struct {
	Steps int
	Loss  *float64 // of the last batch; nil if it was not reported, or not finite
	// LossNotFinite means that the loss of at least one of the steps was NaN or infinite.
	LossNotFinite bool
	// Last means that the loop has ended. The agent may use this turn like any other and ends it with Finish, or with
	// Go, after which the client sends bye. A client takes this turn if it trains in place, or if Config.Result is set.
	Last bool
	// Abort, with Last, means that the loop has ended early. It wants its state saved, but no final average.
	Abort bool
	// Batches and Split are fingerprints of the client's data, or 0.
	Batches, Split uint32
	// Total is the position of the run's clock at which the client's schedule ends. It is 0 unless the client follows
	// the clock and applies the gain.
	Total uint64
	// Rate is the client's own learning rate in the last step, or 0. Stride is the number of iterations of its loop that
	// a step covers, or 0 for one.
	Rate   float64
	Stride int
	// From is set in the first step of a run whose client resumes from a checkpoint of its own, at that position.
	From uint64
	// Batch is set if the client can share its batches.
	Batch Batch
	// Limit and Epoch are zero unless the client reports them.
	Limit Limit
	Epoch Epoch
}

func (s *Step) add(other Step) {
	s.Steps += other.Steps
	s.Last, s.Abort = other.Last, other.Abort
	if other.Steps > 0 {
		s.Total, s.Rate, s.Stride = other.Total, other.Rate, other.Stride
		s.From = cmp.Or(s.From, other.From)
		s.Batch = other.Batch
		s.Limit = other.Limit
		s.Epoch = other.Epoch
	}
	s.Batches, s.Split = cmp.Or(other.Batches, s.Batches), cmp.Or(other.Split, s.Split)
	s.LossNotFinite = s.LossNotFinite || other.LossNotFinite
	if other.Loss != nil {
		s.Loss = other.Loss
	}
}

func newLink(conn net.Conn, log func(map[string]float64), incompatible *atomic.Bool) *link {
	return &link{
		conn: conn, in: bufio.NewReader(conn), limit: maxState, log: log, incompatible: incompatible,
		messages: make(chan Message), ended: make(chan struct{}),
	}
}

// keepAliveInterval is the time between two wait messages, which show a waiting trainer that the agent is alive.
const keepAliveInterval = 5 * time.Second

// listen reads messages until the link ends.
func (l *link) listen() {
	defer close(l.messages)
	go l.keepAlive()
	for {
		m, err := l.read()
		if err == nil {
			err = l.dispatch(m)
		}
		if err != nil {
			_ = l.end(err) // receivers of messages read the error from l.err
			return
		}
	}
}

// dispatch forwards a message to the agent, or answers it directly.
func (l *link) dispatch(m Message) error {
	switch m.Kind {
	case "log":
		l.log(m.figures())
		return nil
	case "bye": // the last message, so do not report the end of the connection as an error
		l.incompatible.Store(m.Code == CodeModel)
		select {
		case l.messages <- m:
		case <-l.ended:
			_ = discard(m.spooled)
		}
		<-l.ended
		return l.err
	case "step":
		if answered, err := l.onStep(m); answered || err != nil {
			return err
		}
	}
	select {
	case l.messages <- m:
		return nil
	case <-l.ended:
		return l.err
	}
}

// onStep gives the turn to the agent, or answers at once if the trainer may run ahead.
func (l *link) onStep(m Message) (answered bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.agentTurn {
		return false, refuse(CodeMessage, "step in the agent's turn: wait for go, changed or stop")
	}
	if l.credit == 0 || m.Last {
		l.agentTurn = true
		return false, nil
	}
	l.credit--
	l.began = time.Now()
	l.ahead.add(m.step())
	l.last = l.last.After(m.step().Steps)
	place := l.last
	return true, Message{Kind: "go", Place: &place}.Write(l.conn)
}

// step converts a step message to a Step.
func (m Message) step() Step {
	s := Step{
		Steps: 1, Loss: m.Loss, LossNotFinite: m.LossNotFinite, Last: m.Last, Abort: m.Last && m.Abort,
		Batches: m.Batches, Split: m.Split, Total: m.Total, Rate: m.Rate, Stride: min(max(m.Stride, 0), 1<<20),
		From: m.From, Batch: m.Batch, Limit: m.Limit, Epoch: m.Epoch,
	}
	if m.Steps != nil {
		s.Steps = min(max(0, *m.Steps), 1<<20)
	}
	return s
}

// endTurn sends the message that ends the agent's turn. The trainer may then do that many further steps without asking
// the agent.
func (l *link) endTurn(m Message, steps int) error {
	if l.hasEnded() {
		return l.err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.credit, l.ahead, l.last = steps, Step{}, *m.Place
	l.last.Data = nil
	l.agentTurn, l.began = false, time.Now()
	l.hasHadTurn = true
	return m.Write(l.conn)
}

// revokeCredit makes the trainer's next step wait for the agent.
func (l *link) revokeCredit() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.credit = 0
}

// next waits for the agent's turn, and returns what the trainer has done since the previous one.
func (l *link) next(work <-chan func()) (Message, Step, error) {
	l.revokeCredit()
	m, open := l.await(work)
	switch {
	case !open:
		return m, Step{}, l.err
	case m.Kind == "bye":
		return m, Step{}, l.leave(m)
	case m.Kind != "step":
		return m, Step{}, l.end(refuse(CodeMessage, "%.20q in the trainer's turn: send step, log or bye", m.Kind))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	done := l.ahead
	l.ahead = Step{}
	done.add(l.late.takeLoss())
	done.add(m.step())
	return m, done, nil
}

// await returns the next message, and meanwhile calls the functions that work delivers.
func (l *link) await(work <-chan func()) (m Message, open bool) {
	for {
		select {
		case m, open = <-l.messages:
			return m, open
		case do := <-work:
			l.duringStep = true
			do()
			l.duringStep = false
		}
	}
}

// leave ends the link after a bye message, and returns the corresponding *Bye.
func (l *link) leave(m Message) error {
	bye := &Bye{Done: m.Done, Why: m.Why, State: m.Blob, Spooled: m.spooled != nil}
	l.spooled = m.spooled
	_ = l.end(bye)
	return bye
}

// send writes a message in the agent's turn.
func (l *link) send(m Message) error {
	if l.hasEnded() {
		return l.err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return m.Write(l.conn)
}

// hasEnded reports whether the link has ended.
func (l *link) hasEnded() bool {
	select {
	case <-l.ended:
		return true
	default:
		return false
	}
}

// ask sends a request and returns the blob of the answer.
func (l *link) ask(request Message, answer string) ([]byte, error) {
	if err := l.send(request); err != nil {
		return nil, err
	}
	m, open := <-l.messages
	if !open {
		return nil, l.err
	}
	if m.Kind == "bye" {
		return nil, l.leave(m)
	}
	if m.Kind != answer {
		return nil, l.end(refuse(CodeMessage, "%.20q in answer to %s: send %s", m.Kind, request.Kind, answer))
	}
	if m.Kind == "given" {
		l.late.add(m)
	}
	return m.Blob, nil
}

// keepAlive sends wait messages at intervals during the agent's turn.
func (l *link) keepAlive() {
	tick := time.NewTicker(keepAliveInterval)
	defer tick.Stop()
	for {
		select {
		case <-l.ended:
			return
		case <-tick.C:
		}
		l.mu.Lock()
		if l.agentTurn && !l.streaming {
			_ = Message{Kind: "wait", Why: "mixing with neighbours"}.Write(l.conn) // the reader detects a broken link
		}
		l.mu.Unlock()
	}
}

// end closes the link, and returns the error of the first call. It sends an *Error to the client before closing.
func (l *link) end(err error) error {
	l.once.Do(func() {
		l.err = err
		if refusal, ok := err.(*Error); ok { //nolint:errorlint // a wrapped Error is not meant for the client
			_ = l.conn.SetWriteDeadline(time.Now().Add(time.Second)) // the client may have stopped reading
			_ = Message{Kind: "error", Code: refusal.Code, Text: refusal.Text}.Write(l.conn)
		}
		close(l.ended)
		_ = l.conn.Close() // there is no buffered data to lose
	})
	return l.err
}

// Bye is the error that reports a trainer's orderly departure.
type Bye struct {
	Done  bool // the trainer has completed its training
	Why   string
	State []byte // as Trainer.State returns it; nil if the trainer sent none
	// Spooled means that the state is in Config.Spool instead of State. Trainer.SaveState reads it, until Release.
	Spooled bool
}

// Error implements error.
func (b *Bye) Error() string {
	if b.Why == "" {
		return "the script has left its training loop"
	}
	return "the script has left its training loop: " + b.Why
}
