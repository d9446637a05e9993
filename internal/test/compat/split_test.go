package compat

import (
	"bytes"
	"net"
	"os/exec"
	"strings"
	"testing"
)

// freeAddresses returns different addresses on loopback on which no program listens.
func freeAddresses(t *testing.T, count int) (addresses []string) {
	t.Helper()
	for range count {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		check(t, err)
		defer listener.Close()
		addresses = append(addresses, listener.Addr().String())
	}
	return addresses
}

func TestSplitModelPredictsAsRecorded(t *testing.T) {
	t.Parallel()
	dir := stored(t, fourth, "split")
	workers := []*exec.Cmd{
		starling(t, dir, "model", "predict-part", "part-0.safetensors", "part-0.csv"),
		starling(t, dir, "model", "predict-part", "part-1.safetensors", "part-1.csv"),
	}
	addresses := strings.Join(freeAddresses(t, len(workers)), ",")
	for _, worker := range workers {
		worker.Args = append(worker.Args, "--peers", addresses)
	}
	var log bytes.Buffer
	workers[1].Stderr = &log
	check(t, workers[1].Start())
	if got, want := output(t, workers[0]), read(t, dir, "expected.csv"); got != want {
		t.Errorf("the workers predict\n%swant\n%s", got, want)
	}
	if err := workers[1].Wait(); err != nil {
		t.Errorf("the second worker: %v\n%s", err, &log)
	}
}
