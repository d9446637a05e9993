package remote

// attachSums passes a further connection of the attached trainer to Config.Sums. It ends with the trainer's first one.
func (l *Listener) attachSums(sums *link, hello Message) {
	l.mu.Lock()
	t := l.current
	l.mu.Unlock()
	if t != nil && t.hello.PID == hello.PID {
		go func() {
			select {
			case <-t.link.ended:
				_ = sums.end(errClosed)
			case <-sums.ended:
			}
		}()
		l.config.Sums(sums.in, sums.conn)
	}
	_ = sums.end(errClosed)
}
