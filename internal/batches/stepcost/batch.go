// Package stepcost predicts the time of a step whose batch the peers share, and finds the shortest one. The leader of
// package summing plans with it, and so does starling estimate.
//
// batch.go has the time of a portion, divide.go the division of a batch, exchange.go the time of a sum, and choose.go
// the choice of peers and code.
package stepcost

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// Sizes holds the tokens of each row of a batch. A row that a short batch lacks has none.
type Sizes struct {
	Padded  []int `json:"padded"`  // as the script trains it
	Trimmed []int `json:"trimmed"` // without the padding that the trainer can drop
}

// Limits of Sizes.
const (
	MaxSizedRows = 1024
	maxTokens    = 1 << 20
)

// Valid reports whether the sizes are absent, or those of a batch with some parts.
func (s *Sizes) Valid(parts int) bool {
	fits := func(sizes []int) bool {
		return len(sizes) == parts && !slices.ContainsFunc(sizes, func(n int) bool { return n < 0 || n > maxTokens })
	}
	return s == nil || parts <= MaxSizedRows && fits(s.Padded) && fits(s.Trimmed)
}

// Total returns the tokens of the batch with its padding.
func (s *Sizes) Total() (tokens int) {
	for _, n := range s.Padded {
		tokens += n
	}
	return tokens
}

// Batch is the batch of one step.
type Batch struct {
	Parts int     // rows if they are known, or else micro-batches
	Sizes *Sizes  // nil if all parts cost the same
	Usual float64 // the mean of Sizes.Total over the steps
}

// Load is the amount of work in a portion.
type Load struct {
	Calls  int // forward and backward passes
	Parts  int
	Tokens int // including the padding of each call; 0: unknown
	Last   int // the tokens of the last call
}

// Trainer is the speed of one peer. Its Work is that for a usual batch, as the script trains it.
type Trainer struct {
	protocol.Cost
	MicroBatches int
	// CallShare is the share of Work that does not depend on the size of the micro-batches. It is large on a device that
	// they do not fill.
	CallShare float64
	// Overlap is the share of its last call during which it sends its gradient, at an even pace.
	Overlap float64
	// Had is the number of its parts in the last step, if it pays to keep them.
	Had int
	// Coding is the time in which it codes and copies the vectors of a step, on its own device. It is no part of Fixed.
	Coding protocol.Duration
}

const (
	// UsualCallShare stands for a CallShare that has not been measured.
	UsualCallShare = 0.1
	// MaxCallShare leaves some of the time to the size of the micro-batches.
	MaxCallShare = 0.95
	// UsualOverlap is the share of a call in its backward pass if most weights are frozen. It is larger otherwise.
	UsualOverlap = 0.5
)

// Share returns the time of a load as a share of Work.
func (t Trainer) Share(b Batch, l Load) float64 {
	size := float64(l.Parts) / float64(b.Parts)
	if l.Tokens > 0 {
		size = float64(l.Tokens) / max(b.Usual, 1)
	}
	return t.CallShare*float64(l.Calls)/float64(t.MicroBatches) + float64((1-t.CallShare)*size)
}

// maxShare keeps the sizes that a peer claims from overflowing a duration.
const maxShare = 100

// LastCall returns the share of a load's time in its last call.
func (t Trainer) LastCall(b Batch, l Load) float64 {
	if l.Last == 0 {
		return 1 / float64(l.Calls)
	}
	return t.Share(b, Load{Calls: 1, Tokens: l.Last}) / t.Share(b, l)
}

func (t Trainer) portion(b Batch, l Load) Portion {
	if l.Parts == 0 {
		return Portion{}
	}
	share := min(t.Share(b, l), maxShare)
	overlap := t.Work.Times(share * t.LastCall(b, l) * t.Overlap)
	return Portion{Count: l.Parts, Time: t.For(share), Sends: t.For(share) - overlap}
}

// RangeLoad returns the load of consecutive parts, if their sizes are unknown.
func (t Trainer) RangeLoad(b Batch, first, count int) Load {
	grain := b.Parts / t.MicroBatches
	return Load{Calls: (first+count+grain-1)/grain - first/grain, Parts: count}
}

// Calls sorts some rows, and returns those of each call. A call has rows of one micro-batch. If trims is set, it pads
// them only to the longest, and shorter ones get another call where that saves time. A call that leaves rows to
// another has a power of two, because some devices compile a graph for each shape. The longest call comes last, so that
// it hides the most of the exchange.
func (t Trainer) Calls(b Batch, rows []int, trims bool) (calls [][]int, l Load) {
	grain := b.Parts / t.MicroBatches
	b.sort(rows, grain, trims)
	callTokens := t.CallShare / (1 - t.CallShare) * b.Usual / float64(t.MicroBatches)
	longest := 0
	for l.Parts = len(rows); len(rows) > 0; l.Calls++ {
		end, _ := slices.BinarySearchFunc(rows, rows[0]/grain+1, func(row, next int) int { return row/grain - next })
		width, count := b.size(rows[0], trims), 1
		for count < end && (!trims || float64((width-b.size(rows[count], trims))*(end-count)) <= callTokens) {
			count++
		}
		if count < end {
			count = 1 << (bits.Len(uint(count)) - 1)
		}
		if width*count >= l.Last {
			longest = len(calls)
			l.Last = width * count
		}
		calls = append(calls, rows[:count])
		l.Tokens += width * count
		rows = rows[count:]
	}
	if last := len(calls) - 1; last > longest {
		calls[longest], calls[last] = calls[last], calls[longest]
	}
	return calls, l
}

// sort orders rows by their micro-batch, and then from the longest.
func (b Batch) sort(rows []int, grain int, trims bool) {
	slices.SortFunc(rows, func(i, j int) int { return cmp.Or(i/grain-j/grain, b.size(j, trims)-b.size(i, trims), i-j) })
}

func (b Batch) size(row int, trims bool) int {
	switch {
	case b.Sizes == nil:
		return 0
	case trims:
		return b.Sizes.Trimmed[row]
	}
	return b.Sizes.Padded[row]
}

// Rows returns a range of an order of the rows, in a new slice. An empty order is that of the batch.
func Rows(order []int, first, count int) []int {
	if len(order) > 0 {
		return slices.Clone(order[first : first+count])
	}
	rows := make([]int, count)
	for i := range rows {
		rows[i] = first + i
	}
	return rows
}
