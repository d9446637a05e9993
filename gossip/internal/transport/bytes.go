package transport

// Read reads bytes that are not packets, with the stream's timeout and bandwidth limit. Receive reads ahead, so the
// remote peer must send them only on a request that follows the last packet.
func (s *Stream) Read(b []byte) (int, error) {
	n, err := (*deadlineReader)(s).Read(b)
	s.host.Received.Frame.Add(int64(n))
	return n, err
}

// Write writes bytes for Read.
func (s *Stream) Write(b []byte) (int, error) {
	s.sent = &s.host.Sent.Frame
	return (*deadlineWriter)(s).Write(b)
}
