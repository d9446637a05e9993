package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// firstCheck is a context that calls a function when it is first checked.
type firstCheck struct {
	context.Context
	call func()
}

func (c firstCheck) Done() <-chan struct{} { c.call(); return c.Context.Done() }
func (c firstCheck) Err() error            { c.call(); return c.Context.Err() }

// Until a command checks its context, an interrupt ends the process at once, without a verdict or a hint to resume.
func TestCommandsCreateNothingBeforeTheyHandleInterrupts(t *testing.T) {
	t.Setenv("GOGC", "100") // so that up leaves this process's collector alone
	in := agentInit{}
	for name, args := range map[string]func(dir string) []string{
		"testnet run": func(dir string) []string {
			return []string{
				"testnet", "run", "ring-8", "--set", "train.stop.time=100ms", "--set", "expect=[]", "--http", "", "-o", dir,
			}
		},
		"up": func(dir string) []string {
			return []string{
				"up", "-f", filepath.Join(dir, "a.yaml"), "--http", "", "--listen", "/ip4/127.0.0.1/tcp/0",
				"--set", "network.discovery.mdns=false", "--set", "train.stop.steps=1",
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, "a.yaml"), []byte(in.text("run", "a")), 0o600); err != nil {
				t.Fatal(err)
			}
			var before []os.DirEntry
			root := newRoot()
			root.SetArgs(args(dir))
			root.SetOut(io.Discard)
			root.SetErr(io.Discard)
			ctx := firstCheck{t.Context(), sync.OnceFunc(func() { before, _ = os.ReadDir(dir) })}
			if err := root.ExecuteContext(ctx); err != nil {
				t.Fatal(err)
			}
			if after, _ := os.ReadDir(dir); len(before) != 1 || len(after) < 2 {
				t.Errorf("the folder held %v at the first check of the context, and %v in the end", before, after)
			}
		})
	}
}
