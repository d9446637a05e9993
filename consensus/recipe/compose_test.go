package recipe

import (
	"reflect"
	"testing"
)

func TestResolveIsComposeWithoutWarnings(t *testing.T) {
	for _, d := range registry {
		for _, o := range []Options{{Recipe: d.Name}, {Recipe: d.Name, Quorum: 2}, {Recipe: d.Name, Gamma: 2}} {
			got, err := Resolve(o, nil)
			want, wantErr := Compose(o, nil)
			if !reflect.DeepEqual(got, want.Options) || (err == nil) != (wantErr == nil) {
				t.Errorf("%+v: got %+v and %v, want %+v and %v", o, got, err, want.Options, wantErr)
			}
		}
	}
}

func BenchmarkCompose(b *testing.B) {
	b.Run("Compose", func(b *testing.B) {
		for b.Loop() {
			_, _ = Compose(Options{}, nil)
		}
	})
	b.Run("Resolve", func(b *testing.B) {
		for b.Loop() {
			_, _ = Resolve(Options{}, nil)
		}
	})
}
