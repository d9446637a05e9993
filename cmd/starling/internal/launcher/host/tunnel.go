package host

import (
	"context"
	"errors"
	"io"
	"net"

	"github.com/starling-ml/starling/cmd/starling/internal/address"
)

func (s *server) tunnel(ctx context.Context) error {
	addr, ok := address.Read(s.place.runDir().addressPath())
	if !ok {
		return errors.New("the agent is not running")
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr.HTTP)
	if err != nil {
		return err
	}
	s.then = func() error {
		go func() {
			_, _ = io.Copy(conn, s.in) // either end may close the connection
			_ = conn.Close()
		}()
		_, _ = io.Copy(s.out, conn)
		return errTunnelClosed
	}
	return nil
}

// errTunnelClosed ends Serve.
var errTunnelClosed = errors.New("the tunnel is closed")
