package protocol

import (
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/topology"
)

// ParseEvent reads the canonical line of an event. Fields may come in any order; absent ones are zero.
// Vectors longer than a few numbers print as fingerprints and cannot be read back.
func ParseEvent(text string) (Event, error) {
	f, err := parseFields(text)
	if err != nil {
		return nil, fmt.Errorf("event %q: %w", text, err)
	}
	ev := f.event()
	if ev == nil && f.err == nil {
		f.fail("%q is not an event", f.words[0])
	}
	if f.err == nil {
		for _, key := range slices.Sorted(maps.Keys(f.values)) {
			f.fail("%s has no field %q", f.words[0], key)
		}
	}
	if f.err != nil {
		return nil, fmt.Errorf("event %q: %w", text, f.err)
	}
	return ev, nil
}

// fields are the words and the key=value pairs of a line. Only the first error is kept.
type fields struct {
	words  []string
	values map[string]string // a field is deleted when it is read
	err    error
}

func parseFields(text string) (*fields, error) {
	f := &fields{values: map[string]string{}}
	for word := range strings.FieldsSeq(text) {
		key, value, pair := strings.Cut(word, "=")
		if !pair {
			f.words = append(f.words, word)
			continue
		}
		if _, twice := f.values[key]; twice {
			return nil, fmt.Errorf("field %q is given twice", key)
		}
		f.values[key] = value
	}
	if len(f.words) == 0 {
		return nil, fmt.Errorf("no event word: start with wake, trained, received or another event")
	}
	return f, nil
}

func (f *fields) event() Event {
	switch f.words[0] {
	case "wake":
		return Wake{}
	case "rewired":
		return f.rewired()
	case "joined":
		return Joined{
			Peer: f.peer("peer"), NoClock: f.flag("no-clock"), Compares: f.flag("compares"), Samples: f.uint("samples"),
		}
	case "left":
		return Left{Peer: f.peer("peer"), Cause: Departure(f.uint("cause"))}
	case "received":
		return f.received()
	case "trained":
		return Trained{
			Block: f.uint("block"), Params: f.vector("params"), Steps: int(f.int("steps")), Loss: f.float32("loss"),
			Untimed: f.flag("untimed"), Course: f.course(), Device: f.device(),
			Advance: f.float64("advance"), Saved: f.float64("saved"), Portion: f.portion(), Step: f.float64("step"),
			Span: int(f.int("span")), Stability: Stability(f.uint("stability")), Limited: f.flag("limited"),
			Resonates: f.flag("resonates"),
		}
	case "sent":
		return Sent{To: f.peer("to"), Seq: f.uint("seq")}
	case "send-failed":
		return SendFailed{To: f.peer("to"), Seq: f.uint("seq")}
	case "leaving":
		return Leaving{KeepEstimate: f.flag("keep-estimate")}
	case "state-fetched":
		return f.stateFetched()
	case "buffers-fetched":
		return BuffersFetched{Partly: f.flag("partly"), Failed: f.flag("failed")}
	case "end-loop":
		return EndLoop{Decides: f.flag("decides"), Params: f.vector("params")}
	case "restart":
		return Restart{}
	case "refetch":
		return Refetch{Position: f.float64("position"), Whole: f.flag("whole")}
	case "finish":
		return Finish{}
	case "mix-took":
		return MixTook{Duration: Duration(f.int("duration"))}
	}
	return nil
}

func (f *fields) rewired() Event {
	r := Rewired{Epoch: f.uint("epoch"), Members: f.peers("members"), Slow: f.peers("slow")}
	r.Graph = topology.New(len(r.Members))
	for _, pair := range f.list("edges") {
		left, right, _ := strings.Cut(pair, "-")
		u, err := strconv.Atoi(left)
		v, err2 := strconv.Atoi(right)
		if err != nil || err2 != nil {
			f.fail("edge %q is not two vertices like 0-1", pair)
			return r
		}
		if err := r.Graph.Add(u, v, 1); err != nil {
			f.fail("%w", err)
			return r
		}
	}
	return r
}

func (f *fields) received() Event {
	r := Received{From: f.peer("from")}
	if len(f.words) < 2 {
		f.fail("received without a message")
		return r
	}
	r.Message = f.message(f.words[1])
	return r
}

func (f *fields) message(word string) Message {
	epoch, round := f.uint("epoch"), f.uint("round")
	switch word {
	case "estimate":
		return Estimate{
			Epoch: epoch, Round: round, Seq: f.uint("seq"), Steps: f.uint("steps"),
			StepTime: Duration(f.int("step-time")), Degree: int(f.int("degree")),
			Loss: f.float32("loss"), Work: int(f.int("work")), Params: f.vector("params"),
			Base: f.uint("base"), Answer: f.uint("answer"), Weight: f.float64("weight"),
			Extra: f.vector("extra"), Frame: f.bytes("frame"), Last: f.flag("last"), Position: f.float64("position"),
			Batch: f.contribution(),
		}
	case "agreement":
		return f.agreement()
	case "established":
		return Established{Epoch: epoch, Cycle: f.uint("cycle"), Round: round, U: f.peer("u"), V: f.peer("v")}
	case "intent":
		return Intent{Epoch: epoch, Round: round, Include: f.flag("include")}
	case "degree":
		return Degree{Epoch: epoch, Round: round, Active: int(f.int("active"))}
	case "done":
		return Done{Epoch: epoch, Round: round, Peer: f.peer("peer"), Gone: f.flag("gone")}
	case "decoded":
		return Decoded{
			Round: round, Model: f.uint("model"), Partitions: int(f.int("partitions")), Chosen: f.uint("chosen"),
			Seq: f.uint("seq"),
		}
	case "speed":
		return Speed{
			Epoch: epoch, Peer: f.peer("peer"), Version: f.uint("version"), StepTime: Duration(f.int("step-time")),
		}
	case "fragment":
		return f.fragment(round)
	case "progress":
		return f.progress()
	case "lineage":
		return f.lineage()
	case "leases":
		return Leases{Epoch: epoch, Pass: f.uint("pass"), List: f.leases("list")}
	}
	f.fail("%q is not a message", word)
	return nil
}

func (f *fields) fail(format string, args ...any) {
	if f.err == nil {
		f.err = fmt.Errorf(format, args...)
	}
}

func (f *fields) take(key string) (string, bool) {
	value, ok := f.values[key]
	delete(f.values, key)
	return value, ok
}

func (f *fields) uint(key string) uint64 {
	value, ok := f.take(key)
	if !ok {
		return 0
	}
	n, err := strconv.ParseUint(value, 10, 64)
	if err != nil {
		f.fail("%s: %q is not an unsigned integer", key, value)
	}
	return n
}

func (f *fields) int(key string) int64 {
	value, ok := f.take(key)
	if !ok {
		return 0
	}
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		f.fail("%s: %q is not an integer", key, value)
	}
	return n
}

func (f *fields) float32(key string) float32 {
	value, ok := f.take(key)
	if !ok {
		return 0
	}
	n, err := strconv.ParseFloat(value, 32)
	if err != nil {
		f.fail("%s: %q is not a number", key, value)
	}
	return float32(n)
}

func (f *fields) float64(key string) float64 {
	value, ok := f.take(key)
	if !ok {
		return 0
	}
	n, err := strconv.ParseFloat(value, 64)
	if err != nil {
		f.fail("%s: %q is not a number", key, value)
	}
	return n
}

func (f *fields) bytes(key string) []byte {
	value, ok := f.take(key)
	if !ok {
		return nil
	}
	b, err := hex.DecodeString(value)
	if err != nil {
		f.fail("%s: %q is not hexadecimal", key, value)
	}
	return b
}

func (f *fields) device() Device {
	return Device{
		Readable:     f.flag("readable"),
		Slowed:       Duration(f.int("slowed")),
		Asynchronous: f.flag("asynchronous"), Queued: Duration(f.int("queued")), Waited: Duration(f.int("waited")),
	}
}

func (f *fields) flag(key string) bool {
	value, ok := f.take(key)
	if ok && value != "true" {
		f.fail("%s: %q is not true", key, value)
	}
	return ok
}

func (f *fields) peer(key string) Peer {
	value, _ := f.take(key)
	name, err := unescape(value)
	if err != nil {
		f.fail("%s: %w", key, err)
	}
	return name
}

func (f *fields) peers(key string) []Peer {
	var names []Peer
	for _, text := range f.list(key) {
		name, err := unescape(text)
		if err != nil {
			f.fail("%s: %w", key, err)
		}
		names = append(names, name)
	}
	return names
}

func (f *fields) list(key string) []string {
	value, ok := f.take(key)
	if !ok {
		return nil
	}
	return strings.Split(value, ",")
}

func (f *fields) vector(key string) []float32 {
	value, ok := f.take(key)
	if !ok {
		return nil
	}
	if !strings.HasPrefix(value, "[") || !strings.HasSuffix(value, "]") {
		f.fail("%s: %q is not a vector like [1,2]", key, value)
		return nil
	}
	if value == "[]" {
		return nil
	}
	var x []float32
	for text := range strings.SplitSeq(value[1:len(value)-1], ",") {
		n, err := strconv.ParseFloat(text, 32)
		if err != nil {
			f.fail("%s: %q is not a number", key, text)
		}
		x = append(x, float32(n))
	}
	return x
}

// leases reads what Leases.String wrote.
func (f *fields) leases(key string) []Lease {
	var all []Lease
	for _, text := range f.list(key) {
		parts := strings.Split(text, ":")
		if len(parts) != 4 {
			f.fail("lease %q is not shard:issued:holder:done", text)
			return nil
		}
		holder, err := unescape(parts[2])
		l := Lease{Holder: holder}
		for i, number := range []*int{&l.Shard, &l.Issued, nil, &l.Done} {
			if number != nil && err == nil {
				*number, err = strconv.Atoi(parts[i])
			}
		}
		if err != nil {
			f.fail("lease %q: %w", text, err)
			return nil
		}
		all = append(all, l)
	}
	return all
}
