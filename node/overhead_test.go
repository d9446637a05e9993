package node

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train/remote"
)

// delayedWriter makes every write take some milliseconds.
type delayedWriter struct{ io.Writer }

func (w delayedWriter) Write(p []byte) (int, error) {
	time.Sleep(3 * time.Millisecond)
	return w.Writer.Write(p)
}

// slowSocket returns a configuration whose socket leads to that of c, and delays the agent's messages.
func slowSocket(t *testing.T, c *Config) *Config {
	agent, err := net.Dial("unix", awaitSocket(t, c))
	check(t, err)
	slow := *c
	slow.Worker.Socket += "2"
	listener, err := net.Listen("unix", string(slow.Worker.Socket))
	check(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		defer agent.Close()
		script, err := listener.Accept()
		if err != nil {
			return
		}
		go func() {
			defer script.Close()
			io.Copy(delayedWriter{script}, agent)
		}()
		io.Copy(agent, script)
	}()
	return &slow
}

// A peer exchanges fragments only once it has timed a block. Under goal sooner, it reads a sample of the parameters
// before every block, which here takes as long as a step.
func TestScriptsWithShortStepsExchangeFragments(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	begin := func(name string, peers ...string) *scriptedPeer {
		c, p := trickleConfig(t, name, peers...), &scriptedPeer{}
		c.Train.Goal = settings.Sooner
		opened := startInPlace(t, c, p.said.say)
		p.script = attachCounter(t, slowSocket(t, c), remote.Sent, 1)
		p.running = opened()
		return p
	}
	a := begin("a")
	wait := a.script.runOn()
	b := begin("b", a.Addrs()...)
	b.script.down = true
	last := b.script.params()[0]
	b.script.stepUntil("an exchange", func() bool { // only the neighbour can raise the value
		before := last
		last = b.script.params()[0]
		return last > before
	})
	b.end(t)
	a.stop(t)
	wait()
}
