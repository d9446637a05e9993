// Package node runs one peer on a real network. It connects the state machine of package lifecycle to the libp2p
// mesh, a trainer, a checkpoint store and the clock. Call [Open], then [Node.Run]; docs/LIBRARY.md has examples.
//
// One goroutine, the event loop, owns the state machine. The mesh, the worker, the evaluator and the checkpoint
// writer run beside it and report through channels. Read loop.go first. mesh_events.go, blocks.go and join.go turn
// inputs into events, effects.go carries out the effects, and stop.go ends the run. in_place.go serves scripts that
// hold the only copy of the model.
//
// The parts are:
//
//	config              agent.yaml: types, defaults and validation
//	checkpoint          atomic storage of checkpoints; safetensors and NPZ files
//	internal/model      the tensors of a model and its signature
//	internal/worker     runs blocks of local steps, in this process or in a training script
//	internal/script     starts, restarts and stops the process of a training script
//	internal/sums       shares batches: the path of a gradient between the script and the neighbours
//	internal/speaker    chooses the peer that publishes, and passes notes between scripts
//	internal/sites      agrees on the schema of a table
//	internal/members    the member list from which the graph is built
//	internal/snapshot   the contents of a checkpoint
//	internal/capacity   free memory and file space
//	internal/report     console output and warnings
package node
