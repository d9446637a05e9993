package remote

import (
	"strings"
	"testing"

	"github.com/starling-ml/starling/train/tensor"
)

func TestAttachIsComparedWithTheRun(t *testing.T) {
	attach := func() Message {
		return Message{
			Tensors: []tensor.Spec{{Name: "a", Type: tensor.F32}, {Name: "mask", Type: tensor.F32}},
			Identity: tensor.Identity{
				Base: []tensor.Hashed{{Name: "w", Hash: strings.Repeat("0", 32)}}, Settings: map[string]string{"rank": "8"},
			},
		}
	}
	run, listener := attach(), &Listener{config: Config{Say: t.Logf}}
	for i, c := range []struct {
		edit func(*Message)
		want string
	}{
		{func(m *Message) { m.Settings = nil }, ""},
		{func(m *Message) { m.Base, m.Ignored = nil, []string{"w"} }, ""},
		{func(m *Message) { m.Tensors[1].Policy, m.Inferred = tensor.Keep, []string{"mask", "none"} }, ""},
		{func(m *Message) { m.Tensors[1].Policy = tensor.Keep }, "missing in the trainer"},
		{func(m *Message) { m.Tensors, m.Ignored = m.Tensors[:1], []string{"mask"} }, "missing in the trainer"},
		{func(m *Message) { m.Settings["rank"] = "4" }, "rank is 8 in the run and 4 in the trainer"},
		{func(m *Message) { m.Base = nil }, "base is missing in the trainer"},
		{func(m *Message) { m.Base[0].Name = "v" }, "base is missing in the run"},
		{func(m *Message) { m.Base[0].Hash = strings.Repeat("1", 32) }, "has other values"},
		{func(m *Message) { m.Base[0].Hash = "1" }, "hexadecimal"},
		{func(m *Message) { m.Base[0].Shape = []int{0} }, "dimensions are 1 or more"},
		{func(m *Message) { m.Base[0].Name = "a" }, "other than frozen"},
		{func(m *Message) { m.Base = make([]tensor.Hashed, tensor.MaxTensors) }, "hash several as one"},
		{func(m *Message) { m.Settings["x"] = "a b" }, "without spaces"},
		{func(m *Message) { m.Settings["x"] = strings.Repeat("a", 400) }, "at most"},
	} {
		m := attach()
		c.edit(&m)
		got := listener.match(&m, run.Tensors, run.Identity)
		if err := m.Validate(m.Tensors); err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("case %d: got %q, want %q", i, got, c.want)
		}
	}
}
