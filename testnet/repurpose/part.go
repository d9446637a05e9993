package repurpose

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/vec"
)

// A Part is all that one worker needs to compute its neurons.
type Part struct {
	Version  int      `json:"version"`
	Worker   int      `json:"worker"`
	Encoding Encoding `json:"encoding"` // of the worker's columns
	// Stages has one element for each layer. In one more, worker 0 puts the outputs in their order.
	Stages []stage `json:"stages"`
	// Digests has the SHA-256 of each worker's part. It identifies the split, and is the secret of its peers.
	Digests []string `json:"-"`

	params []float32 // of each layer: a row of weights for each value that the worker receives, and a row of biases
}

// A stage exchanges values, and computes the worker's next ones from them. A worker also sends to itself.
type stage struct {
	Send    [][]int `json:"send"`    // by worker: positions among this worker's values
	Receive []int   `json:"receive"` // by worker: the number of values
	// Neurons has the index in the original layer of each value that the stage computes, or that the last one receives.
	Neurons []int `json:"neurons"`
}

const (
	partVersion = 1
	partNote    = "repurpose"         // the key of a Part in the metadata of its file
	digestsNote = "repurpose_digests" // that of its digests, which spaces separate
)

// Workers returns the number of parts.
func (p *Part) Workers() int { return len(p.Digests) }

func (p *Part) layers() []stage { return p.Stages[:len(p.Stages)-1] }

func (p *Part) last() stage { return p.Stages[len(p.Stages)-1] }

// Outputs returns the number of values that Peer.Predict returns for a row.
func (p *Part) Outputs() int { return len(p.last().Neurons) }

// Parts returns the part of each worker.
func (s *Split) Parts() []*Part {
	parts, digests := make([]*Part, len(s.encodings)), make([]string, len(s.encodings))
	for k := range parts {
		parts[k] = &Part{Version: partVersion, Worker: k, Encoding: s.encodings[k], Digests: digests}
		for l := range s.Widths {
			s.addStage(parts[k], l)
		}
		digests[k] = parts[k].digest(parts[k].note())
	}
	return parts
}

func (s *Split) addStage(p *Part, l int) {
	var st stage
	var received []int
	own := ownedBy(s.Owners[l], p.Worker)
	for other := range s.encodings {
		sent := s.needs(l, p.Worker, other)
		for i, input := range sent {
			sent[i], _ = slices.BinarySearch(own, input)
		}
		needed := s.needs(l, other, p.Worker)
		st.Send = append(st.Send, sent)
		st.Receive = append(st.Receive, len(needed))
		received = append(received, needed...)
	}
	st.Neurons = received
	if l < s.layers() {
		st.Neurons = ownedBy(s.Owners[l+1], p.Worker)
		weights, biases := s.layer(l)
		for _, i := range received {
			p.params = appendAt(p.params, weights[i*len(biases):], st.Neurons)
		}
		p.params = appendAt(p.params, biases, st.Neurons)
	}
	p.Stages = append(p.Stages, st)
}

// appendAt appends the values at some positions.
func appendAt(to, values []float32, positions []int) []float32 {
	for _, i := range positions {
		to = append(to, values[i])
	}
	return to
}

func (p *Part) note() string {
	note, _ := json.Marshal(p) //nolint:errchkjson // the numbers of an encoding are finite
	return string(note)
}

// digest hashes the note as it is stored, because another release may encode the same part differently.
func (p *Part) digest(note string) string {
	hash := sha256.New()
	hash.Write([]byte(note))
	_ = binary.Write(hash, binary.LittleEndian, p.params) // a hash returns no error
	return hex.EncodeToString(hash.Sum(nil))
}

// Write writes the part as a safetensors file.
func (p *Part) Write(w io.Writer) error {
	tensors := []checkpoint.Tensor{{Name: "parameters", Shape: []int{len(p.params)}, Values: p.params}}
	notes := map[string]string{partNote: p.note(), digestsNote: strings.Join(p.Digests, " ")}
	return checkpoint.WriteTensors(w, tensors, notes)
}

// ReadPart reads and checks a file that Part.Write has written.
func ReadPart(path string) (*Part, error) {
	tensors, notes, err := checkpoint.ReadModel(path)
	if err != nil {
		return nil, err
	}
	if notes[partNote] == "" || len(tensors) != 1 {
		return nil, fmt.Errorf("%s is not a part: name a file that starling model split has written", path)
	}
	p := &Part{params: tensors[0].Values, Digests: strings.Fields(notes[digestsNote])}
	err = json.Unmarshal([]byte(notes[partNote]), p)
	if p.Version > partVersion {
		return nil, fmt.Errorf("%s is a part of version %d: upgrade Starling", path, p.Version)
	}
	if err == nil {
		err = p.check(notes[partNote])
	}
	if err != nil {
		return nil, fmt.Errorf("%s is damaged: %w; copy it again", path, err)
	}
	return p, nil
}

var errStages = errors.New("its layers do not fit together")

// check checks all that a Peer relies on. The part was decoded from note.
func (p *Part) check(note string) error {
	if p.Worker < 0 || p.Worker >= p.Workers() || p.Digests[p.Worker] != p.digest(note) {
		return errors.New("its checksum is wrong")
	}
	if len(p.Stages) < 2 || p.Workers() > MaxWorkers || !vec.Finite(p.params) {
		return errStages
	}
	width, params := p.Encoding.Inputs(), 0
	for l, st := range p.Stages {
		hasAllWorkers := len(st.Send) == p.Workers() && len(st.Receive) == p.Workers()
		if !hasAllWorkers || len(st.Send[p.Worker]) != st.Receive[p.Worker] ||
			!below(slices.Concat(st.Send...), width) || !below(st.Receive, maxParams) {
			return errStages
		}
		if width = len(st.Neurons); width == 0 && sum(st.Receive) > 0 {
			return errStages
		}
		if l < len(p.layers()) {
			params += (sum(st.Receive) + 1) * width
		}
	}
	collects := p.Worker == 0
	if params != len(p.params) || sum(p.last().Receive) != width || !below(p.last().Neurons, width) ||
		collects != (width > 0) {
		return errStages
	}
	if collects {
		return p.Encoding.fits(p.Encoding.Inputs(), width)
	}
	return p.Encoding.Validate()
}

// below reports whether all values are in [0, limit).
func below(values []int, limit int) bool {
	return !slices.ContainsFunc(values, func(v int) bool { return v < 0 || v >= limit })
}
