package tensorboard

import (
	"bytes"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/observe"
)

var epoch = time.Unix(1_800_000_000, 0)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// process formats the events of one start of a peer.
type process struct {
	out    bytes.Buffer
	stream *observe.Stream
}

// begin returns a process that starts some seconds after epoch.
func begin(peer, name string, seconds int64) *process {
	p := &process{}
	source := observe.Source{Run: "lab", Peer: peer, Name: name, Start: time.Unix(epoch.Unix()+seconds, 0)}
	p.stream = observe.NewStream(&p.out, source, observe.Steps)
	return p
}

func (p *process) line(seconds float64, body observe.Body) string {
	p.out.Reset()
	p.stream.Emit(consensus.Time(seconds*float64(consensus.Second)), body)
	return p.out.String()
}

// window returns a second with ten steps that ends at a step.
func window(step uint64) observe.Window {
	return observe.Window{Span: 1, Step: step, Steps: 10, Loss: 0.5, Wait: 0.25, Distance: 2}
}

func appendTo(t *testing.T, path string, lines ...string) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	check(t, err)
	_, err = file.WriteString(strings.Join(lines, ""))
	check(t, err)
	check(t, file.Close())
}

// export runs a new exporter once.
func export(t *testing.T, dir string, paths ...string) *Exporter {
	t.Helper()
	e := New(dir, nil)
	for _, path := range paths {
		check(t, e.Find(path))
	}
	check(t, e.Finish(t.Context()))
	return e
}

// fields decodes a message. Numbers become uint64 and all other values []byte.
func fields(message []byte) map[protowire.Number][]any {
	all := map[protowire.Number][]any{}
	for len(message) > 0 {
		number, kind, n := protowire.ConsumeTag(message)
		message = message[n:]
		var value any
		switch kind {
		case protowire.VarintType:
			value, n = protowire.ConsumeVarint(message)
		case protowire.Fixed64Type:
			value, n = protowire.ConsumeFixed64(message)
		case protowire.Fixed32Type:
			bits, _ := protowire.ConsumeFixed32(message)
			value, n = uint64(bits), 4
		default:
			value, n = protowire.ConsumeBytes(message)
		}
		all[number], message = append(all[number], value), message[n:]
	}
	return all
}

// curves returns the points below dir by "RUN TAG", each as "SECONDS/STEP=VALUE". Session starts have the tag "start".
func curves(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	check(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, path))
		check(t, err)
		run := strings.TrimSuffix(path, "/"+fileName)
		valid, err := readRecords(bytes.NewReader(content), int64(len(content)), func(e event) {
			f := fields(e)
			add := func(tag, value string) {
				at := math.Float64frombits(f[eventWallTime][0].(uint64)) - float64(epoch.Unix())
				key := run + " " + tag
				all[key] = strings.TrimSpace(fmt.Sprintf("%s %g/%d%s", all[key], at, f[eventStep][0], value))
			}
			if f[eventSessionLog] != nil {
				add("start", "")
			}
			for _, summary := range f[eventSummary] {
				for _, value := range fields(summary.([]byte))[summaryValue] {
					v := fields(value.([]byte))
					add(string(v[valueTag][0].([]byte)), fmt.Sprint("=", math.Float32frombits(uint32(v[valueSimple][0].(uint64)))))
				}
			}
		})
		if valid != int64(len(content)) {
			t.Errorf("%s is damaged at byte %d", path, valid)
		}
		return err
	}))
	return all
}

// wantCurves compares the named curves. An empty one must not exist.
func wantCurves(t *testing.T, dir string, want map[string]string) {
	t.Helper()
	all, got := curves(t, dir), map[string]string{}
	for key := range want {
		got[key] = all[key]
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("curves (-want +got):\n%s\nall: %v", diff, all)
	}
}
