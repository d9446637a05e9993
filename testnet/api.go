package testnet

import "github.com/starling-ml/starling/train/task"

// Judgement holds the arguments of [results.Evaluate].
//
// Deprecated: Call results.Evaluate.
type Judgement struct {
	Task      *task.Task
	Estimates [][]float32
}

// Fill calls [results.Evaluate].
func (j Judgement) Fill(r *Result) error { return Evaluate(r, j.Task, j.Estimates) }

// Behaviour is the version of the results that the first release stored.
const Behaviour = 1
