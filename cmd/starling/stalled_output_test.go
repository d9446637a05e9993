package main

import (
	"bufio"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestAStalledReaderDelaysOneWriteAndThenGetsAllInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, writer := io.Pipe()
		out, began := newAgentOutput(writer), time.Now()
		defer close(out.queue)
		for i := range 2 * maxQueuedWrites {
			fmt.Fprintln(out, i)
		}
		if took := time.Since(began); took != stallTimeout {
			t.Errorf("the writes took %v, want %v", took, stallTimeout)
		}
		go func() {
			out.flush(t.Context())
			writer.Close()
		}()
		count := 0
		for lines := bufio.NewScanner(reader); lines.Scan(); count++ {
			if lines.Text() != fmt.Sprint(count) {
				t.Fatalf("line %d is %q", count, lines.Text())
			}
		}
		if count != maxQueuedWrites+1 {
			t.Errorf("%d lines arrived, want %d", count, maxQueuedWrites+1)
		}
	})
}
