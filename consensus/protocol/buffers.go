package protocol

// FetchBuffers requests the buffers of a model whose parameters the peer takes from others: the tensors beside the
// parameter vector, such as a pruning mask. Only a machine with lifecycle.Config.Buffers emits it.
type FetchBuffers struct {
	From []Peer // the donors, in order of preference
	// Final says that the model is a final one. The driver then answers with BuffersFetched, unless another such request
	// comes first. One without donors only withdraws the previous one.
	//
	// Without Final there is no answer, and the driver holds the next block until the transfer has ended.
	Final bool
}

// BuffersFetched answers a FetchBuffers with Final. Its zero value says that the peer has the buffers and serves them.
type BuffersFetched struct {
	Partly bool // more bytes have arrived, and another answer follows
	Failed bool // the peer has the same buffers as before
}

func (FetchBuffers) effect()  {}
func (BuffersFetched) event() {}

// String returns the canonical line.
func (e FetchBuffers) String() string {
	return newLine("fetch-buffers").peers("from", e.From).flag("final", e.Final).String()
}

// String returns the canonical line.
func (e BuffersFetched) String() string {
	return newLine("buffers-fetched").flag("partly", e.Partly).flag("failed", e.Failed).String()
}
