package sites

import (
	"cmp"
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/train"
)

// report is the score of one site on its held-out rows. Rows is 0 if the site keeps its score.
type report struct {
	Peer  consensus.Peer `json:"peer"`
	Name  string         `json:"name"`
	Stamp int64          `json:"stamp"`           // its clock when it made the report
	Final string         `json:"final,omitempty"` // hash of its final model, once it has ended

	Rows    int          `json:"rows,omitempty"`
	Loss    float64      `json:"loss,omitempty"`
	RMSE    float64      `json:"rmse,omitempty"`
	Correct int          `json:"correct,omitempty"`
	Classes []classCount `json:"classes,omitempty"`
}

// classCount counts the held-out rows of one class, by its index.
type classCount struct {
	Class   int `json:"class"`
	Rows    int `json:"rows"`
	Correct int `json:"correct"`
}

// withScore returns r with the parts of a score that rest on at least minRows rows.
func (r report) withScore(s train.Score, minRows int) report {
	if s.Samples < minRows || !isFigure(s.Loss) || !isFigure(s.RMSE) {
		return r
	}
	r.Rows, r.Loss, r.RMSE = s.Samples, s.Loss, s.RMSE
	rest := 0
	for class, rows := range s.Support {
		c := classCount{Class: class, Rows: rows, Correct: int(math.Round(s.Recall[class] * float64(rows)))}
		if r.Correct += c.Correct; rows >= minRows {
			r.Classes = append(r.Classes, c)
		} else {
			rest += rows
		}
	}
	if rest > 0 && rest < minRows && r.Classes != nil { // the totals minus the other classes would reveal these rows
		smallest := slices.MinFunc(r.Classes, func(a, b classCount) int { return cmp.Compare(a.Rows, b.Rows) })
		r.Classes = slices.DeleteFunc(r.Classes, func(c classCount) bool { return c == smallest })
	}
	return r
}

// isFigure reports whether x can be a loss or an error. Its square is finite.
func isFigure(x float64) bool { return x >= 0 && x <= 1e100 }

// valid reports whether a report from a peer is within range, for a model with the given number of classes.
func (r report) valid(classes int) bool {
	const maxRows = 1 << 30
	left, previous := r.Rows, -1
	for _, c := range r.Classes {
		if c.Class <= previous || c.Class >= classes || c.Rows < 1 || c.Rows > left || c.Correct < 0 || c.Correct > c.Rows {
			return false
		}
		left, previous = left-c.Rows, c.Class
	}
	return isName(string(r.Peer)) && isName(r.Name) && isName(r.Final) && r.Rows >= 0 && r.Rows <= maxRows &&
		r.Correct >= 0 && r.Correct <= r.Rows && isFigure(r.Loss) && isFigure(r.RMSE)
}
