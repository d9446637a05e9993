//go:build !linux

package transport

// lastAck returns 0: only Linux reports acknowledgements.
func (*batchSocket) lastAck() int64 { return 0 }
