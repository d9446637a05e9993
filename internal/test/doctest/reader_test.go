package doctest

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

// limit is the timeout for a command that hangs.
const limit = 2 * time.Minute

// reader runs a page's commands as its reader would: in a scratch directory, with the binary on the path.
type reader struct {
	ctx       context.Context
	dir       string
	installed string        // directory of the binary
	patience  time.Duration // that output adds to limit
}

// newReader creates the directory with the files that pages assume: manifests, scripts and CSV files.
func newReader(t *testing.T) *reader {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("the pages are written for a shell")
	}
	r := &reader{ctx: t.Context(), dir: t.TempDir(), installed: t.TempDir()}
	source, err := filepath.Abs(root())
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"testnet", "scripts"} {
		if err := os.Symlink(filepath.Join(source, name), filepath.Join(r.dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	for name, table := range map[string][]byte{
		"rows.csv": rows(), "houses.csv": houses(100),
		"new-houses.csv": []byte("rooms,town,size\n4,Bern,120\n"),
	} {
		if err := os.WriteFile(filepath.Join(r.dir, name), table, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return r
}

// rows is a table with one empty image of the digits task.
func rows() []byte {
	var header, row []string
	for i := range 64 {
		header, row = append(header, fmt.Sprintf("x%d", i)), append(row, "0")
	}
	return []byte(strings.Join(header, ",") + "\n" + strings.Join(row, ",") + "\n")
}

// houses returns a table of n prices.
func houses(n int) []byte {
	table := "town,size,rooms,price\n"
	for i := range n {
		size, rooms := 40+i*37%160, 1+i%7
		table += fmt.Sprintf("%s,%d,%d,%d\n", []string{"Bern", "Chur"}[i%2], size, rooms, 2000*size+5000*rooms+i*i%5000)
	}
	return []byte(table)
}

// process returns a shell command that runs text in dir.
func (r *reader) process(ctx context.Context, dir, text string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "sh", "-c", text)
	cmd.Dir = dir
	cmd.WaitDelay = time.Second
	cmd.Env = append(os.Environ(), "NO_COLOR=1", "GOBIN="+r.installed,
		"STARLING="+filepath.Join(r.installed, "starling"),
		"PATH="+r.installed+string(os.PathListSeparator)+os.Getenv("PATH"))
	return cmd
}

// shell runs text in a folder; it must succeed.
func (r *reader) shell(dir, text string) error {
	ctx, cancel := context.WithTimeout(r.ctx, limit)
	defer cancel()
	if out, err := r.process(ctx, dir, text).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", text, err, out)
	}
	return nil
}

// run runs text in the reader's folder.
func (r *reader) run(text string) error { return r.shell(r.dir, text) }

// output runs text in the reader's folder and returns what it prints.
func (r *reader) output(text string) (string, error) {
	ctx, cancel := context.WithTimeout(r.ctx, limit+r.patience)
	defer cancel()
	cmd := r.process(ctx, r.dir, text)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", text, err, &stderr)
	}
	return string(out), err
}

// up runs an agent on loopback until its first step, then interrupts it. It must save a checkpoint and exit with 0.
func (r *reader) up(c command) error {
	ctx, cancel := context.WithTimeout(r.ctx, limit)
	defer cancel()
	cmd := r.process(ctx, r.dir, "exec "+c.text+
		" --listen /ip4/127.0.0.1/tcp/0 --http 127.0.0.1:0 --set network.discovery.mdns=false")
	pipe, err := cmd.StderrPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	var output strings.Builder
	saved, trained := false, make(chan error, 1)
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		fmt.Fprintln(&output, lines.Text())
		if at, ok := strings.CutPrefix(lines.Text(), "status "); ok {
			go func() {
				trained <- awaitStep(ctx, strings.Fields(at)[0])
				cmd.Process.Signal(os.Interrupt)
			}()
		}
		saved = saved || strings.HasPrefix(lines.Text(), "checkpoint step ")
	}
	if err := cmd.Wait(); err != nil || !saved {
		return fmt.Errorf("ended with error %v, saved a checkpoint: %v\n%s", err, saved, &output)
	}
	return <-trained
}

// awaitStep waits until an agent is healthy and has taken a step.
func awaitStep(ctx context.Context, at string) error {
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		if err := get(ctx, at+"/healthz", nil); err != nil {
			continue
		}
		var state struct{ Step uint64 }
		if err := get(ctx, at+"/api/v1/state", &state); err != nil {
			return err
		}
		if state.Step > 0 {
			return nil
		}
	}
	return ctx.Err()
}

// get fetches a URL and decodes its JSON body unless into is nil.
func get(ctx context.Context, url string, into any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, response.Status)
	}
	if into == nil {
		return nil
	}
	return json.NewDecoder(response.Body).Decode(into)
}
