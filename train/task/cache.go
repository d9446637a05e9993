package task

import (
	"context"
	"fmt"
	"os"
	"sync"
	"weak"

	"github.com/starling-ml/starling/train/data"
)

// cache shares a data set between the tasks of one process while any of them is in use.
var cache struct {
	sync.Mutex
	splits map[string]weak.Pointer[data.Split]
}

// load reads the data of a spec. It returns when the context ends, even if a disk or a pipe still blocks the read.
func load(ctx context.Context, s Spec) (*data.Split, error) {
	type result struct {
		split *data.Split
		err   error
	}
	done := make(chan result, 1)
	go func() {
		split, err := read(ctx, s)
		done <- result{split, err}
	}()
	select {
	case a := <-done:
		return a.split, a.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// read reads the data of a spec, or returns what another task has already read. Splits are immutable.
func read(ctx context.Context, s Spec) (*data.Split, error) {
	cache.Lock() // held while reading, because concurrent callers usually need the same data
	defer cache.Unlock()
	key := cacheKey(s)
	if split := cache.splits[key].Value(); split != nil {
		return split, nil
	}
	split, err := sources[s.Dataset].read(ctx, s)
	if err != nil {
		return nil, err
	}
	if cache.splits == nil {
		cache.splits = map[string]weak.Pointer[data.Split]{}
	}
	cache.splits[key] = weak.Make(&split)
	return &split, nil
}

// cacheKey returns a key that changes with every setting that affects reading, and when a file is modified.
func cacheKey(s Spec) string {
	key := fmt.Sprintf("%q %q %q %q %q %q %q %q %q %g %v",
		s.Dataset, s.Path, s.Label, s.Kind, s.Scale, s.ScaleBy, s.Classes, s.Columns, s.Missing,
		s.TestFraction, s.format())
	if s.Scales != nil {
		key += fmt.Sprint(*s.Scales)
	}
	for _, path := range []string{s.Path, s.ScaleBy} {
		if info, err := os.Stat(path); err == nil {
			key += fmt.Sprintf(" %d %v", info.Size(), info.ModTime())
		}
	}
	return key
}
