package worker

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

// withBuffers returns a worker whose trainer has three tensors of one zero each, and takes only "copied" from a donor.
func withBuffers(t *testing.T, said *strings.Builder) (*External, *Worker) {
	t.Helper()
	socket := filepath.Join(t.TempDir(), "s")
	e, err := OpenExternal(script.Config{Worker: config.Worker{Kind: config.KindAttach}}, remote.Config{
		Socket: socket, InPlace: func(int) bool { return false },
		Say: func(format string, args ...any) { fmt.Fprintf(said, format, args...) },
	}, checkpoint.Spool{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = e.Close(nil, "") })
	conn, err := net.Dial("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	specs := []tensor.Spec{
		{Name: "averaged", Type: tensor.F32},
		{Name: "copied", Type: tensor.F32, Policy: tensor.Keep},
		{Name: "kept", Type: tensor.F32, Policy: tensor.Keep},
	}
	for _, m := range []remote.Message{
		{Kind: "attach", Version: 1, Parameters: remote.Sent, Tensors: specs, Copy: []string{"averaged", "copied"}},
		{Kind: "step", Blob: make([]byte, tensor.NewLayout(specs).Bytes)},
	} {
		if err := m.Write(conn); err != nil {
			t.Fatal(err)
		}
	}
	go func() { // answers save
		for m, err := remote.Read(conn, 1<<10); err == nil; m, err = remote.Read(conn, 1<<10) {
			if m.Kind == "save" {
				_ = remote.Message{Kind: "state"}.Write(conn)
			}
		}
	}()
	if _, err := e.AwaitModel(); err != nil {
		t.Fatal(err)
	}
	return e, New(e)
}

// ones returns a file in which each named tensor is 1.
func ones(t *testing.T, names ...string) []byte {
	t.Helper()
	var tensors []checkpoint.Tensor
	for _, name := range names {
		tensors = append(tensors, checkpoint.Tensor{Name: name, Values: []float32{1}})
	}
	var file bytes.Buffer
	if err := checkpoint.WriteTensors(&file, tensors, nil); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func downloaded(e *External, w *Worker, file []byte) *Download {
	d := e.StartDownload(w, func(context.Context) (*checkpoint.Staged, string, error) {
		return checkpoint.InMemory(file), "donor", nil
	})
	<-d.Done()
	return d
}

func take(e *External, w *Worker, file []byte) {
	e.TakeBuffers(w, downloaded(e, w, file))
	e.custody.driver().awaitBuffers(w, noBlock)
}

func valuesOf(t *testing.T, file *checkpoint.Staged) (values []string) {
	t.Helper()
	err := file.Read(func(r *io.SectionReader) error {
		tensors, _, err := checkpoint.ReadTensors(r, r.Size())
		for _, each := range tensors {
			values = append(values, fmt.Sprint(each.Name, each.Values))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return values
}

func TestADonorReplacesOnlyTheCopiedTensors(t *testing.T) {
	e, w := withBuffers(t, &strings.Builder{})
	givenUp := e.State()
	take(e, w, ones(t, "averaged", "copied", "kept", "unknown"))
	if params, err := e.custody.driver().trainer.Params(); err != nil || params[0] != 0 {
		t.Errorf("the parameters are %v, %v", params, err)
	}
	before, err := givenUp()
	if err != nil {
		t.Fatal(err)
	}
	offered, err := e.custody.driver().stageOffer()
	if err != nil {
		t.Fatal(err)
	}
	for file, want := range map[*checkpoint.Staged][]string{
		before.Tensors:                   {"copied[0]", "kept[0]"},
		e.custody.driver().saved.Tensors: {"copied[1]", "kept[0]"},
		offered:                          {"copied[1]"},
	} {
		if got := valuesOf(t, file); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func TestDamagedBuffersAreReported(t *testing.T) {
	var said strings.Builder
	e, w := withBuffers(t, &said)
	file := ones(t, "copied")
	take(e, w, file[:len(file)-1])
	if !strings.Contains(said.String(), "donor sent an invalid file") || e.custody.driver().trainer == nil {
		t.Errorf("attached: %t, after %q", e.custody.driver().trainer != nil, &said)
	}
}

func TestAnEndedWorkerOffersItsLastBuffers(t *testing.T) {
	for keep, want := range map[bool][]string{true: {"copied[1]"}, false: nil} {
		e, w := withBuffers(t, &strings.Builder{})
		take(e, w, ones(t, "copied"))
		w.Halt()
		w.Run()
		release := e.EndOffers(keep)
		var got []string
		err := e.OfferBuffers(t.Context(), w, func(r *io.SectionReader) error {
			file, err := io.ReadAll(r)
			got = valuesOf(t, checkpoint.InMemory(file))
			return err
		})
		if release(); (err == nil) != keep || !slices.Equal(got, want) {
			t.Errorf("keep %t: got %v, %v; want %v", keep, got, err, want)
		}
	}
}

func TestFinalBuffersArePassedOnAndSavedAfterTheWorkerHasStopped(t *testing.T) {
	e, w := withBuffers(t, &strings.Builder{})
	w.Halt()
	w.Run()
	defer e.EndOffers(true)()
	want := ones(t, "copied")
	if err := e.TakeFinalBuffers(w, downloaded(e, w, want)); err != nil {
		t.Fatal(err)
	}
	if err := e.TakeFinalBuffers(w, downloaded(e, w, want[1:])); err == nil {
		t.Error("a damaged file is accepted")
	}
	var offered []byte
	err := e.OfferBuffers(t.Context(), w, func(r *io.SectionReader) (err error) {
		offered, err = io.ReadAll(r)
		return err
	})
	if err != nil || !bytes.Equal(offered, want) {
		t.Errorf("the peer offers %q, %v", offered, err)
	}
	e.SettleBuffers(t.Context())
	if got := valuesOf(t, e.custody.driver().saved.Tensors); !slices.Equal(got, []string{"copied[1]", "kept[0]"}) {
		t.Errorf("the peer has saved %v", got)
	}
}

func TestTheBuffersOfAFailedTrainerDoNotBecomeFinal(t *testing.T) {
	e, w := withBuffers(t, &strings.Builder{})
	take(e, w, ones(t, "copied"))
	e.custody.driver().detach(io.ErrUnexpectedEOF)
	if _, err := e.custody.driver().stageOffer(); err != nil {
		t.Errorf("a joining peer gets %v", err)
	}
	e.BeginEnding(w)
	if _, err := e.custody.driver().stageOffer(); err == nil {
		t.Error("the peer offers its saved buffers at the end")
	}
}

func TestAPeerThatIsStoppedDuringADownloadWarns(t *testing.T) {
	var said strings.Builder
	e, w := withBuffers(t, &said)
	e.TakeBuffers(w, e.StartDownload(w, func(ctx context.Context) (*checkpoint.Staged, string, error) {
		<-ctx.Done()
		return nil, "", ctx.Err()
	}))
	stopped, stop := context.WithCancel(t.Context())
	stop()
	e.SettleBuffers(stopped)
	if !strings.Contains(said.String(), "ended before its script had them") {
		t.Errorf("the peer says %q", &said)
	}
}
