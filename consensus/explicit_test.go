package consensus

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/vec"
)

func TestDenseOverridesTheDefaultCodec(t *testing.T) {
	for _, name := range []string{"auto", "choco"} {
		o := compose(t, Options{Recipe: name, Dense: true}).Options
		if o.Codec.Kind != vec.Dense || o.Gamma != 0 {
			t.Errorf("%s: the codec is %q, with gamma %v", name, o.Codec.Kind, o.Gamma)
		}
	}
	for _, dense := range []bool{false, true} {
		p := newQuadratic(t, Options{Recipe: "choco", Dense: dense}, 0.05)
		if p.run(20_000); (p.frames[true] == 0) != dense || p.frames[false] == 0 {
			t.Errorf("dense is %t: %d frames and %d full estimates", dense, p.frames[true], p.frames[false])
		}
	}
}

// The handshake does not tell dense from the default codec, and released agents use the default in both cases.
func TestADensePeerDecodesTheDefaultCodec(t *testing.T) {
	members := []Peer{"a", "b"}
	machines := map[Peer]*Machine{}
	for i, name := range members {
		m, err := New(Config{
			Self: name, Members: members, Graph: ring(2, 1), Connected: members[1-i : 2-i], Params: make([]float32, 64),
			Options: Options{Recipe: "choco", Dense: name == "a"},
		})
		if err != nil {
			t.Fatal(err)
		}
		machines[name] = m
	}
	type delivery struct {
		to Peer
		ev Event
	}
	queue, frames := []delivery{{"a", Wake{}}, {"b", Wake{}}}, map[Peer]int{}
	for now := Time(0); now < 100 && len(queue) > 0; now++ {
		d := queue[0]
		queue = queue[1:]
		for _, effect := range machines[d.to].Step(now, d.ev) {
			switch e := effect.(type) {
			case Train:
				x := slices.Repeat([]float32{e.Params[0] + 1}, 64)
				queue = append(queue, delivery{d.to, Trained{Block: e.Block, Steps: e.Steps, Params: x}})
			case Send:
				estimate := e.Message.(Estimate)
				if estimate.Frame != nil {
					frames[d.to]++
				}
				queue = append(queue, delivery{e.To, Received{From: d.to, Message: estimate}},
					delivery{d.to, Sent{To: e.To, Seq: estimate.Seq}})
			case Ignored, Expel:
				t.Fatalf("%s: %v", d.to, e)
			}
		}
	}
	if frames["a"] > 0 || frames["b"] < 5 {
		t.Errorf("the peers have sent %v frames, want them only from b", frames)
	}
}

func TestPulseWarnsOfCodecSlim(t *testing.T) {
	w := compose(t, coded("pulse", vec.Codec{Kind: vec.Slim})).Warnings
	if len(w) != 1 || w[0].ID != "W015 slim-misses-target" {
		t.Errorf("the warnings are %v", w)
	}
	if w := compose(t, coded("pulse", vec.Codec{Kind: vec.Int8})).Warnings; w != nil {
		t.Errorf("with int8 the warnings are %v", w)
	}
}
