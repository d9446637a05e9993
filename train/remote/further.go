package remote

import "io"

// attachFurther passes a further connection of the attached trainer to serve. It ends with the trainer's first one.
func (l *Listener) attachFurther(further *link, hello Message, serve func(io.Reader, io.Writer)) {
	l.mu.Lock()
	t := l.current
	l.mu.Unlock()
	if t != nil && t.hello.PID == hello.PID {
		go func() {
			select {
			case <-t.link.ended:
				_ = further.end(errClosed)
			case <-further.ended:
			}
		}()
		serve(further.in, further.conn)
	}
	_ = further.end(errClosed)
}
