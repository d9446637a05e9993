package worker

// This file has all that passes between an External and its driver, besides the blocks and tasks of the Worker. Each
// type says who writes it. Any goroutine may read.

import (
	"context"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/train/remote"
)

// shared is safe for concurrent use.
type shared struct {
	// From the event loop to the driver.
	position      position
	signals       signals
	stateRequests chan chan stateReply
	incoming      incoming
	reserve       reserve

	// From the driver to the event loop and the mesh.
	status   status
	declared declared
	offers   offers
}

// maxStateRequests allows for a periodic checkpoint whose block never began, and the final one.
const maxStateRequests = 2

// stateReply answers a call of External.State.
type stateReply struct {
	state State
	err   error
}

func newShared() *shared {
	s := &shared{
		stateRequests: make(chan chan stateReply, maxStateRequests),
		offers:        offers{requests: make(chan bufferRequest, maxBufferRequests), ended: make(chan struct{})},
	}
	s.position.next.Store(&remote.Place{})
	return s
}

// custody holds the driver while the worker goroutine does not.
type custody struct {
	held     atomic.Pointer[driver]
	returned chan struct{} // closed when the worker goroutine has given it back for good
}

// driver returns the driver to the event loop, before Worker.Run or after it.
func (c *custody) driver() *driver {
	d := c.held.Load()
	if d == nil {
		panic("worker: the event loop uses the driver while the worker goroutine runs")
	}
	return d
}

func (c *custody) lend() *driver { return c.held.Swap(nil) }

func (c *custody) giveBack(d *driver) {
	c.held.Store(d)
	close(c.returned)
}

// position says where the run is. The event loop writes it.
type position struct {
	next    atomic.Pointer[remote.Place] // of the next block; never nil
	clock   atomicFloat
	model   atomicFloat                  // the part of clock whose training the model holds
	missing atomic.Pointer[remote.Parts] // see External.SetCoverage
}

func (p *position) place() remote.Place { return *p.next.Load() }

// signals are the event loop's requests about the next block. The driver clears the first two when it has complied.
type signals struct {
	diverged     atomic.Bool // the trainer must be rolled back
	captureFirst atomic.Bool // see External.CaptureFirst
	ending       atomic.Bool // see External.BeginEnding
}

// status says what the trainer does. The driver writes it.
type status struct {
	attached    atomic.Pointer[remote.Trainer] // other goroutines may only call its Busy, String and Close
	longestStep atomic.Int64                   // in nanoseconds
	total       atomic.Uint64                  // see External.Total
	savedAt     atomicFloat                    // position.model when the tensors were last saved
	lastStep    atomic.Int32                   // the kind of the last step of any trainer; see kindOf
}

func (s *status) longest() time.Duration { return time.Duration(s.longestStep.Load()) }

func (s *status) noteStep(took time.Duration) { s.longestStep.Store(int64(max(s.longest(), took))) }

// declared is what trainers have said about the model. The driver writes it.
type declared struct {
	settings   atomic.Pointer[map[string]string] // of the model, with those that later trainers have added
	samples    atomic.Uint64                     // of the last trainer
	hasBuffers atomic.Pointer[bool]              // of the last trainer; nil before the first
}

// addSettings adopts the settings of a trainer that has all those of the run. A run that began without some, such as
// the class labels, compares them with other peers from its next start.
func (d *declared) addSettings(settings map[string]string) {
	for key := range *d.settings.Load() {
		if settings[key] == "" {
			return
		}
	}
	d.settings.Store(&settings)
}

func (d *declared) noteBuffers(t *remote.Trainer) { d.hasBuffers.Store(new(t.HasBuffers())) }

func (d *declared) mayHaveBuffers() bool {
	has := d.hasBuffers.Load()
	return has == nil || *has
}

func (d *declared) knownToHaveBuffers() bool {
	has := d.hasBuffers.Load()
	return has != nil && *has
}

// incoming holds the download of the buffers that the trainer must get before the next block. The event loop puts one
// in, and the driver takes it out.
type incoming struct{ download atomic.Pointer[Download] }

// replace takes ownership of a download, which may be nil, and discards the previous one.
func (in *incoming) replace(d *Download) { in.download.Swap(d).Discard() }

// peek returns the download, or nil.
func (in *incoming) peek() *Download { return in.download.Load() }

// take passes the download of peek to the caller. It reports false if that has been replaced.
func (in *incoming) take(d *Download) bool { return in.download.CompareAndSwap(d, nil) }

// putBack undoes take, or discards the download if there is a newer one.
func (in *incoming) putBack(d *Download) {
	if !in.download.CompareAndSwap(nil, d) {
		d.Discard()
	}
}

// offers passes the peer's buffers to the goroutines that send them to other peers. The driver answers their requests.
type offers struct {
	requests chan bufferRequest
	ended    chan struct{} // closed by end, which has then set last
	last     offer
	final    finalBuffers // the event loop writes it
}

// maxBufferRequests bounds the queue of requests.
const maxBufferRequests = 8

// bufferRequest is a call of External.OfferBuffers. Nobody reads reply once ctx has ended.
type bufferRequest struct {
	reply chan offer
	ctx   context.Context
}

type offer struct {
	file *checkpoint.Staged
	err  error
}

func (o offer) sendTo(send func(*io.SectionReader) error) error {
	if o.err != nil {
		return o.err
	}
	return o.file.Read(send)
}

// sendTo implements External.OfferBuffers. nudge tells the driver of a new request.
func (all *offers) sendTo(ctx context.Context, nudge func(), send func(*io.SectionReader) error) error {
	if file := all.final.retain(); file != nil {
		defer file.Release()
		return file.Read(send)
	}
	request := bufferRequest{make(chan offer), ctx}
	queue := all.requests
	for {
		select {
		case queue <- request:
			queue = nil
			nudge()
		case o := <-request.reply:
			defer o.file.Release()
			return o.sendTo(send)
		case <-all.ended:
			return all.last.sendTo(send)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// end fixes the answer to all further requests, until release.
func (all *offers) end(last offer) {
	all.last = last
	close(all.ended)
}

func (all *offers) release() {
	all.last.file.Release()
	all.final.set(nil)
}

// finalBuffers holds the buffers of a final model that came from another peer. The peer passes this file on, so that
// its neighbours do not wait for its trainer.
type finalBuffers struct {
	mu   sync.Mutex
	file *checkpoint.Staged // nil: the peer offers its trainer's
}

// set takes ownership of a file, which may be nil.
func (f *finalBuffers) set(file *checkpoint.Staged) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.file.Release()
	f.file = file
}

// retain returns the file, or nil. The caller must release it.
func (f *finalBuffers) retain() *checkpoint.Staged {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.file.Retain()
}

type atomicFloat struct{ bits atomic.Uint64 }

func (f *atomicFloat) Load() float64   { return math.Float64frombits(f.bits.Load()) }
func (f *atomicFloat) Store(x float64) { f.bits.Store(math.Float64bits(x)) }
