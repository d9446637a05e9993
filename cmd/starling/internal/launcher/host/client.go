package host

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/environ"
)

// A Client calls Serve. It is not safe for concurrent use.
type Client struct {
	in       *bufio.Reader
	out      io.Writer
	progress func(line string) // of the current call, or nil
}

// ErrConnection is wrapped by the error of a call that the host has not answered.
var ErrConnection = errors.New("the connection has ended")

// maxNoise bounds what a shell may print before the greeting.
const maxNoise = 1 << 20

// NewClient waits for the greeting of Serve.
func NewClient(in io.Reader, out io.Writer) (*Client, error) {
	c := &Client{in: bufio.NewReader(in), out: out}
	for read := 0; read < maxNoise; {
		line, err := c.in.ReadSlice('\n')
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return nil, fmt.Errorf("%w: %w", ErrConnection, err)
		}
		if read += len(line); string(line) == Greeting+"\n" {
			return c, nil
		}
		if strings.HasPrefix(string(line), strings.TrimRight(Greeting, "0123456789")) {
			return nil, errors.New("another version of starling has started this run: use that version, or start " +
				"the run again with this one")
		}
	}
	return nil, errors.New("its shell prints without end: check the shell's start-up files")
}

func call[Reply any](c *Client, op string, request any) (reply Reply, err error) {
	if err := send(c.out, message{Op: op}, request); err != nil {
		return reply, fmt.Errorf("%w: %w", ErrConnection, err)
	}
	return await[Reply](c)
}

func await[Reply any](c *Client) (reply Reply, err error) {
	m, err := receive(c.in)
	for ; err == nil && m.Progress != "" && c.progress != nil; m, err = receive(c.in) {
		c.progress(m.Progress)
	}
	if err != nil {
		return reply, fmt.Errorf("%w: %w", ErrConnection, err)
	}
	if m.Error != "" {
		return reply, errors.New(m.Error)
	}
	return reply, json.Unmarshal(m.Body, &reply)
}

func (c *Client) do(op string, request any) error {
	_, err := call[any](c, op, request)
	return err
}

// Open selects the peer that later calls refer to.
func (c *Client) Open(p Place) (Machine, error) { return call[Machine](c, opOpen, p) }

// Copy makes the peer's copy of the project equal to files, which are below root. It returns the bytes that it sent.
func (c *Client) Copy(root string, files []project.File) (sent int64, err error) {
	needed, err := call[[]int](c, opPlan, files)
	if err != nil {
		return 0, err
	}
	if err := send(c.out, message{Op: opPut}, nil); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrConnection, err)
	}
	for _, i := range needed {
		if i < 0 || i >= len(files) {
			return 0, fmt.Errorf("the host asks for file %d of %d", i, len(files))
		}
		if err := sendFile(connectionWriter{c.out}, filepath.Join(root, files[i].Path), files[i].Size); err != nil {
			return 0, err
		}
		sent += files[i].Size
	}
	_, err = await[any](c)
	return sent, err
}

// connectionWriter marks its errors, to tell them from those of the file that is being sent.
type connectionWriter struct{ io.Writer }

// Write implements io.Writer.
func (w connectionWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	if err != nil {
		err = fmt.Errorf("%w: %w", ErrConnection, err)
	}
	return n, err
}

// sendFile writes exactly size bytes of a file.
func sendFile(w io.Writer, name string, size int64) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err = io.CopyN(w, file, size); errors.Is(err, io.EOF) {
		return fmt.Errorf("%s has changed while it was being copied: try again", name)
	}
	return err
}

// Install installs the project's requirements into Place.Venv, and passes on the installer's lines.
func (c *Client) Install(s Script, progress func(line string)) error {
	c.progress = progress
	defer func() { c.progress = nil }()
	return c.do(opInstall, s)
}

// GPUs returns the GPUs that a script may use.
func (c *Client) GPUs(s Script) ([]environ.GPU, error) { return call[[]environ.GPU](c, opGPUs, s) }

// Check checks that the host can run a script, without running it.
func (c *Client) Check(s Script) (Report, error) { return call[Report](c, opCheck, s) }

// Listen reserves the peer's port until Start, and answers the Dial of other hosts there.
func (c *Client) Listen(r Reservation) (Endpoint, error) { return call[Endpoint](c, opListen, r) }

// Dial returns how the host reaches the endpoints, by their IDs.
func (c *Client) Dial(to []Endpoint) (map[string]Reach, error) {
	return call[map[string]Reach](c, opDial, to)
}

// Measure returns the result of the function Measure for the path from the host to an address.
func (c *Client) Measure(addr string) (float64, error) { return call[float64](c, opMeasure, addr) }

// ReserveTunnel returns a free port for the tunnel to a peer.
func (c *Client) ReserveTunnel(to string) (int, error) { return call[int](c, opReserve, to) }

// Start starts the peer's keeper.
func (c *Client) Start(j Job) (Started, error) { return call[Started](c, opStart, j) }

// Rejoin starts an interrupted peer as it was started before.
func (c *Client) Rejoin() error { return c.do(opRejoin, nil) }

// SetMinPeers asks the keeper to start the agent again with another train.min_peers. It does not wait.
func (c *Client) SetMinPeers(n int) error { return c.do(opMinPeers, n) }

// Stop asks the keeper to stop the peer. It does not wait.
func (c *Client) Stop() error { return c.do(opStop, nil) }

// Status returns the peer's state, and its output from the given offsets.
func (c *Client) Status(from Offsets) (Status, error) { return call[Status](c, opStatus, from) }

// A Receiver stores the files of a Delivery. It reads their content from r, in order. If it fails, the client is
// unusable.
type Receiver func(d Delivery, r io.Reader) error

// Export exports the peer's newest model and passes it to store.
func (c *Client) Export(f Format, store Receiver) error { return c.deliver(opExport, f, store) }

// Collect passes a file or a folder of the script's working directory to store.
func (c *Client) Collect(path string, store Receiver) error { return c.deliver(opCollect, path, store) }

// Results lists what the script has changed.
func (c *Client) Results() ([]Result, error) { return call[[]Result](c, opWritten, nil) }

// Send passes some regular files of Results to store.
func (c *Client) Send(files []Result, store Receiver) error { return c.deliver(opSend, files, store) }

func (c *Client) deliver(op string, request any, store Receiver) error {
	d, err := call[Delivery](c, op, request)
	if err != nil {
		return err
	}
	for _, f := range d.Files {
		if !filepath.IsLocal(f.Path) || f.Size < 0 {
			return fmt.Errorf("the host has sent a file named %q of %d bytes", f.Path, f.Size)
		}
	}
	return store(d, c.in)
}

// Checkpoint passes the peer's newest checkpoint to store.
func (c *Client) Checkpoint(store Receiver) error { return c.deliver(opCheckpoint, nil, store) }

// Restore gives a checkpoint to a peer that is not running, and returns the one that the peer then has.
func (c *Client) Restore(d Delivery, content io.Reader) (Saved, error) {
	out := connectionWriter{c.out}
	if err := send(out, message{Op: opRestore}, d); err != nil {
		return Saved{}, err
	}
	if _, err := io.CopyN(out, content, d.Bytes()); err != nil {
		return Saved{}, err
	}
	return await[Saved](c)
}

// Adopt gives the peer the folder of a former peer whose name is not taken. It returns that name, or "".
func (c *Client) Adopt(taken []string) (string, error) { return call[string](c, opAdopt, taken) }

// FreeMemory deletes a checkpoint that is in the host's memory.
func (c *Client) FreeMemory() error { return c.do(opFree, nil) }

// Delete deletes the peer's folder, with all its runs.
func (c *Client) Delete() error { return c.do(opDelete, nil) }

// Tunnel joins Conn to the agent's HTTP server. No call may follow.
func (c *Client) Tunnel() error { return c.do(opTunnel, nil) }

// Connect joins Conn to a port of the host's loopback interface. No call may follow.
func (c *Client) Connect(port int) error { return c.do(opConnect, port) }

// Accept waits for one connection to such a port, and joins Conn to it. No call may follow.
func (c *Client) Accept(port int) error { return c.do(opAccept, port) }
