// Package exitcode defines the exit codes of the program starling. Users' scripts rely on them, and so do the launcher
// and the testnet, which run the program as a child.
package exitcode

// The exit codes.
const (
	OK          = 0
	Failed      = 1
	Usage       = 2 // usage or configuration
	NoPeer      = 3 // no peer reached before the deadline
	Expectation = 4 // an expectation of a manifest failed
	Storage     = 5
	Worker      = 6 // a training script failed, or training diverged
	Interrupted = 130
)
