//go:build linux && netns

package netlab

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"
)

// BenchmarkRentedTunnel compares the launcher's tunnel between two hosts with a pipe between two commands of ssh.
func BenchmarkRentedTunnel(b *testing.B) {
	for _, c := range []struct {
		name       string
		rate, size int
		delay      time.Duration
	}{
		{"100Mbit", 12.5e6, 50e6, 0},
		{"1Gbit", 125e6, 400e6, 0},
		{"40ms", 0, 100e6, 20 * time.Millisecond},
		{"unlimited", 0, 800e6, 0},
	} {
		b.Run(c.name, func(b *testing.B) {
			p := laptopIn(New(b, binary), "a", "b")
			for _, s := range p.servers {
				s.isolate()
			}
			if c.rate > 0 {
				p.run(fmt.Sprintf("qdisc add dev eth0 root tbf rate %dbps burst 256k limit 4m\n", c.rate), "tc", "-batch", "-")
			}
			if c.delay > 0 {
				p.lab.Impair(c.delay, 0)
			}
			p.boot()
			port, sink := p.openTunnel()
			var tunnel, plain time.Duration
			for b.Loop() {
				send := fmt.Sprintf("head -c %d /dev/zero", c.size)
				plain += p.timeArrival(sink, c.size,
					"ssh -F ssh_config b "+send+` | ssh -F ssh_config a 'bash -c "exec cat >/dev/tcp/127.0.0.1/4001"'`)
				tunnel += p.timeArrival(sink, c.size,
					fmt.Sprintf(`ssh -F ssh_config b 'bash -c "exec %s >/dev/tcp/127.0.0.1/%d"'`, send, port))
			}
			b.ReportMetric(float64(8*c.size*b.N)/1e6/tunnel.Seconds(), "Mbit/s")
			b.ReportMetric(plain.Seconds()/tunnel.Seconds(), "of-plain-ssh")
		})
	}
}

// openTunnel starts a run whose agents never listen. It returns b's port of the tunnel, and a listener at its end.
func (p *laptop) openTunnel() (port int, sink net.Listener) {
	run := p.start("--hosts=a,b", "--ssh-config=../ssh_config", "--", "sleep", "1000")
	p.lab.Wait("the run has started", matches(run.output, `^b +loading`, 1))
	var record struct {
		Peers []struct{ Tunnels []struct{ Port int } }
	}
	p.do(func() error { return json.Unmarshal(p.read("Ada's project/.starling/run.json"), &record) })
	p.servers[0].do(func() (err error) {
		sink, err = net.Listen("tcp", "127.0.0.1:4001")
		return err
	})
	p.t.Cleanup(func() { sink.Close() })
	return record.Peers[1].Tunnels[0].Port, sink
}

// timeArrival runs a script on the laptop, and returns the time from the first to the last byte at the sink.
func (p *laptop) timeArrival(sink net.Listener, size int, script string) time.Duration {
	cmd := exec.Command("sh", "-c", script)
	cmd.Dir = p.Dir
	p.do(cmd.Start)
	defer cmd.Wait()
	conn, err := sink.Accept()
	if err != nil {
		p.t.Fatal(err)
	}
	defer conn.Close()
	io.CopyN(io.Discard, conn, 1)
	began := time.Now()
	if _, err := io.CopyN(io.Discard, conn, int64(size-1)); err != nil {
		p.t.Fatal(err)
	}
	return time.Since(began)
}

// BenchmarkRentedStart compares the time to the first step on 16 prepared hosts with that on 2, without the time from
// the last script's start to the end of the last one's imports.
func BenchmarkRentedStart(b *testing.B) {
	for _, cores := range []string{"shared", "own"} {
		b.Run(cores, func(b *testing.B) {
			p := laptopIn(New(b, binary), strings.Split("abcdefghijklmnop", "")...)
			for _, s := range p.servers {
				if cores == "own" {
					s.limitCPU(0.8 * float64(runtime.NumCPU()) / 16)
				}
			}
			p.boot()
			p.timeStart(16)
			var few, many time.Duration
			for b.Loop() {
				few += p.timeStart(2)
				many += p.timeStart(16)
			}
			b.ReportMetric(few.Seconds()/float64(b.N), "s/2-hosts")
			b.ReportMetric(many.Seconds()/few.Seconds(), "ratio")
		})
	}
}

// limitCPU gives a server the same share of the machine however many others run, as if it had its own slow processor.
func (s *Server) limitCPU(cores float64) {
	groups, _ := os.ReadFile("/proc/self/cgroup")
	own := regexp.MustCompile(`:cpu(?:,cpuacct)?:(.*)`).FindSubmatch(groups)
	if own == nil {
		s.t.Skip("it needs the cpu controller of cgroups v1")
	}
	dir, err := os.MkdirTemp("/sys/fs/cgroup/cpu"+string(own[1]), "netlab")
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		s.Kill()
		os.Remove(dir)
	})
	s.Setup = fmt.Sprintf("echo %.0f > %s/cpu.cfs_quota_us; echo 0 > %[2]s/cgroup.procs", 1e5*cores, dir)
}

func (p *laptop) timeStart(hosts int) time.Duration {
	var names []string
	for _, s := range p.servers[:hosts] {
		names = append(names, s.Name)
	}
	marks := p.t.TempDir()
	at := func(name string) time.Time {
		var info os.FileInfo
		p.lab.Wait(name, func() (err error) {
			info, err = os.Stat(filepath.Join(marks, name))
			return err
		})
		return info.ModTime()
	}
	began := time.Now()
	run := p.start("--hosts", strings.Join(names, ","), "--ssh-config=../ssh_config", "--fresh", "--",
		"python3", "timed.py", marks)
	took := at("stepped").Sub(began) - at("loaded").Sub(at("started"))
	p.finish(run, 0)
	return took
}
