package netlab

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Impair delays every IPv4 packet that crosses the internet, and drops a random fraction. Not every kernel has netem,
// so the internet routes the packets through a TUN interface, which this process serves.
func (l *Lab) Impair(delay time.Duration, loss float64) {
	l.t.Helper()
	var tun *os.File
	l.internet.do(func() (err error) {
		tun, err = openTUN("impair")
		return err
	})
	for _, name := range []string{"all", "impair"} { // packets return through it with the source address of a host
		l.internet.sysctl("ipv4/conf/"+name+"/rp_filter", "0")
	}
	l.internet.ip(fmt.Sprintf("link set impair up txqueuelen %d", maxDelayed), "route add default dev impair table 100",
		"rule add pref 1 iif impair lookup main", "rule add pref 2 iif lo lookup main", "rule add pref 3 lookup 100")
	queue := make(chan delayed, maxDelayed)
	var running sync.WaitGroup
	running.Go(func() {
		defer close(queue)
		random, buffer := rand.New(rand.NewPCG(1, 1)), make([]byte, 1<<16)
		for n, err := tun.Read(buffer); err == nil; n, err = tun.Read(buffer) {
			if random.Float64() >= loss {
				queue <- delayed{bytes.Clone(buffer[:n]), time.Now().Add(delay)}
			}
		}
	})
	running.Go(func() {
		for p := range queue {
			time.Sleep(time.Until(p.due))
			tun.Write(p.packet) //nolint:errcheck // fails only after Close
		}
	})
	l.t.Cleanup(func() {
		tun.Close() //nolint:errcheck // nothing is buffered
		running.Wait()
	})
}

// maxDelayed is the number of packets that can be in transit.
const maxDelayed = 4096

type delayed struct {
	packet []byte
	due    time.Time
}

// openTUN creates a TUN interface in the namespace of the calling thread. Closing the file removes it.
func openTUN(name string) (*os.File, error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	const path = "/dev/net/tun"
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		unix.Close(fd) //nolint:errcheck // the first error counts
		return nil, fmt.Errorf("create the TUN interface %s: %w", name, err)
	}
	return os.NewFile(uintptr(fd), path), nil
}
