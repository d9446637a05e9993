package compat

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// eachSumsFixture runs a subtest for each file about sums with a suffix.
func eachSumsFixture(t *testing.T, suffix string, count int, test func(t *testing.T, content []byte)) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("testdata", fifth, "sums", "*"+suffix))
	if len(files) != count {
		t.Fatalf("found %d files *%s, want %d (%v)", len(files), suffix, count, err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), suffix), func(t *testing.T) {
			content, err := os.ReadFile(file)
			check(t, err)
			test(t, content)
		})
	}
}

// A sumsMessage is what a released agent or script reads. The test does not parse it with the code under test.
type sumsMessage struct {
	fields  testkit.Fields
	payload []byte
}

func parseSumsMessage(t *testing.T, encoded []byte) sumsMessage {
	t.Helper()
	text, payload := binary.LittleEndian.Uint32(encoded), binary.LittleEndian.Uint32(encoded[4:])
	if len(encoded) != 8+int(text)+int(payload) {
		t.Fatalf("a message of %d bytes begins with the lengths %d and %d", len(encoded), text, payload)
	}
	return sumsMessage{testkit.FieldsOf(t, encoded[8:8+text]), encoded[8+text:]}
}

func writeSumsMessage(t *testing.T, m summing.Message) sumsMessage {
	t.Helper()
	var encoded bytes.Buffer
	check(t, summing.Write(&encoded, m))
	return parseSumsMessage(t, encoded.Bytes())
}

func readSumsMessage(t *testing.T, encoded []byte) summing.Message {
	t.Helper()
	m, err := summing.Read(bytes.NewReader(encoded), func(size int) []byte { return make([]byte, size) })
	check(t, err)
	return m
}

// readsAs reports whether a released reader cannot tell m from a message of its release.
func (m sumsMessage) readsAs(released sumsMessage) bool {
	return len(m.fields.Differences(released.fields)) == 0 && bytes.Equal(m.payload, released.payload)
}

func (m sumsMessage) String() string {
	return fmt.Sprintf("%v and %d bytes with CRC %08x", m.fields, len(m.payload), crc32.ChecksumIEEE(m.payload))
}

// Every field of a recorded message is set, so one that Read drops or Write renames is missing in the end.
func TestSumsMessagesKeepTheirFields(t *testing.T) {
	t.Parallel()
	eachSumsFixture(t, ".bin", 8, func(t *testing.T, encoded []byte) {
		got, want := writeSumsMessage(t, readSumsMessage(t, encoded)), parseSumsMessage(t, encoded)
		if !got.readsAs(want) {
			t.Errorf("the payload is %x, and was %x; other fields: %q",
				got.payload, want.payload, got.fields.Differences(want.fields))
		}
	})
}

// A turn is a line of a conversation: an event or an effect of a released machine. Data is an encoded message between
// peers, or the vector or state that accompanies the Body of a trainer's message.
type turn struct {
	Kind string
	Peer protocol.Peer
	Body json.RawMessage
	Data []byte
}

// A replay gives the events of a released machine to today's. The released machine has followed a leader, whose plans
// are among those events. What today's machine owes its peers thus does not depend on how it would plan itself.
type replay struct {
	t            *testing.T
	machine      *summing.Machine
	now          protocol.Time // advances so slowly that no peer is late
	sent         map[protocol.Peer][]sumsMessage
	instructions []sumsMessage
}

// The conversations cover all that two peers must compute alike: the keys and sizes of chunks, their owners, the bytes
// of each code, checksums, and the chain.
//
//	width-N         sums in each code, with 48 chunks
//	largest-chunks  a vector that needs more chunks
//	rows            an order of rows, and gradients that the trainers withdraw
//	owners          plans with exempt peers and helpers
//	asks, answers   a peer that has missed a sum, and one that serves it a sum and a state
//	loads           a peer that copies a state
func TestSumsConversationsReplay(t *testing.T) {
	t.Parallel()
	eachSumsFixture(t, ".jsonl.gz", 10, func(t *testing.T, compressed []byte) {
		text, err := gzip.NewReader(bytes.NewReader(compressed))
		check(t, err)
		r := replay{t: t, sent: map[protocol.Peer][]sumsMessage{}}
		var effects []turn
		for in := json.NewDecoder(text); in.More(); {
			var next turn
			check(t, in.Decode(&next))
			switch next.Kind {
			case "self":
				r.machine = summing.New(summing.Config{Self: next.Peer, Forced: true})
			case "sent", "instruction":
				effects = append(effects, next)
			default:
				r.step(next.event(t))
			}
		}
		for _, effect := range effects {
			if effect.Kind == "sent" {
				r.checkSent(effect.Peer, parseSumsMessage(t, effect.Data))
			} else {
				r.checkInstruction(sumsMessage{testkit.FieldsOf(t, effect.Body), effect.Data})
			}
		}
	})
}

func (e turn) event(t *testing.T) summing.Event {
	t.Helper()
	switch body := string(e.Body); e.Kind {
	case "view":
		return summing.View{Peers: decode[[]protocol.Peer](t, body), Training: true}
	case "linked":
		return summing.Linked{Peer: e.Peer}
	case "unlinked":
		return summing.Unlinked{Peer: e.Peer}
	case "received":
		return summing.Received{From: e.Peer, Message: readSumsMessage(t, e.Data)}
	case "begin":
		return decode[summing.Begin](t, body)
	case "part":
		part := decode[summing.Part](t, body)
		part.Data = e.Data
		return part
	case "submit":
		submit := decode[summing.Submit](t, body)
		submit.Data = e.Data
		return submit
	case "give":
		return summing.NewGive(e.Data)
	case "detach":
		return summing.Detach{}
	}
	t.Fatalf("unknown event %q", e.Kind)
	return nil
}

// step applies an event. The links write each message at once.
func (r *replay) step(ev summing.Event) {
	for events := []summing.Event{ev}; len(events) > 0; events = events[1:] {
		r.now++
		for _, effect := range r.machine.Step(r.now, events[0]) {
			switch e := effect.(type) {
			case summing.Send:
				r.record(e)
				if summing.IsBulk(e.Message) {
					events = append(events, summing.Sent{To: e.To})
				}
			case summing.Instruction:
				body, err := json.Marshal(e)
				check(r.t, err)
				payload := slices.Concat(append(e.Sum, e.State...)...)
				r.instructions = append(r.instructions, sumsMessage{testkit.FieldsOf(r.t, body), payload})
			case summing.Disconnect:
				r.t.Fatalf("the machine has closed its link to %s", e.Peer)
			}
		}
	}
}

func (r *replay) record(s summing.Send) {
	m := writeSumsMessage(r.t, s.Message)
	if len(m.fields.Within("Status", "Chunk", "Filler", "Ask", "Answer", "Copy")) == 0 {
		r.t.Errorf("the released peer %s closes its link when it reads %v", s.To, m)
	}
	r.sent[s.To] = append(r.sent[s.To], m)
}

// checkSent checks that a peer has been sent a released message, apart from measurements. Of the statuses, only those
// count for which a leader waits: they report a gradient.
func (r *replay) checkSent(to protocol.Peer, want sumsMessage) {
	delete(want.fields, "Chunk.More")
	if len(want.fields.Within("Status")) > 0 {
		if len(want.fields.Within("Status.Results")) == 0 || want.fields["Status.Phase"] != "2" { // Waiting
			return
		}
		want.fields = want.fields.Within("Status.Links", "Status.Head", "Status.Last", "Status.At", "Status.Offer",
			"Status.Phase", "Status.Probe", "Status.Probed", "Status.Sizes", "Status.Order", "Status.Edition",
			"Status.Results.0.first", "Status.Results.0.count")
	}
	if !slices.ContainsFunc(r.sent[to], func(m sumsMessage) bool { return m.readsAs(want) }) {
		r.t.Fatalf("the machine has not sent %s %v", to, want)
	}
}

func (r *replay) checkInstruction(want sumsMessage) {
	if len(r.instructions) == 0 {
		r.t.Fatalf("the trainer has not got the instruction %v", want)
	}
	if got := r.instructions[0]; !got.readsAs(want) {
		r.t.Fatalf("the trainer has got the instruction\n%v, want\n%v", got, want)
	}
	r.instructions = r.instructions[1:]
}
