package transport

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/wire"
)

func TestBackoff(t *testing.T) {
	b := &Backoff{
		minDelay: 100 * time.Millisecond, maxDelay: 10 * time.Second, next: 100 * time.Millisecond, random: seed.Stream(1),
	}
	within := func(what string, err error, most time.Duration) {
		t.Helper()
		if d := b.delay(err); d < most/2 || d > most {
			t.Errorf("%s: %v, want up to %v", what, d, most)
		}
	}
	down := errors.New("down")
	within("first", down, 100*time.Millisecond)
	within("second", down, 200*time.Millisecond)
	within("permanent refusal", &Refusal{Refuse: wire.Refuse{Code: wire.CodeRun}}, 10*time.Second)
	within("third", fmt.Errorf("dial: %w", down), 400*time.Millisecond)
	for range 10 {
		b.delay(down)
	}
	within("bounded", down, 10*time.Second)
	within("temporary refusal", &Refusal{Refuse: wire.Refuse{Code: wire.CodeNotNeighbour}}, maxTemporaryDelay)
	within("lost", nil, 100*time.Millisecond)
	b.Reset()
	within("after success", down, 100*time.Millisecond)
}

func TestBackoffWakes(t *testing.T) {
	b := &Backoff{minDelay: time.Millisecond, maxDelay: time.Hour, next: time.Hour, random: seed.Stream(1)}
	wake := make(chan struct{}, 1)
	wake <- struct{}{}
	b.Wait(t.Context(), wake, errors.New("down")) // must not block
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	b.Wait(ctx, nil, errors.New("down")) // must not block
}
