package gossip

import (
	"strings"
	"testing"
)

// FuzzRunKey reads anything as a key: what is one has one meaning, and what is none is not repeated.
func FuzzRunKey(f *testing.F) {
	f.Add(strings.Repeat("a0", runKeySize))
	f.Add(" " + strings.Repeat("Ff", runKeySize) + "\n")
	f.Add("secret password")
	f.Fuzz(func(t *testing.T, text string) {
		key, err := ParseRunKey(text)
		if err == nil != key.given() {
			t.Fatalf("key %v, error %v", key.given(), err)
		}
		if word := strings.TrimSpace(text); err != nil && len(word) > 12 && strings.Contains(err.Error(), word) {
			t.Fatalf("the error repeats the text: %v", err)
		}
	})
}
