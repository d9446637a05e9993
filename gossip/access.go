package gossip

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/charset"
)

// Access controls which peers may join a run. The zero value admits every peer that knows the run's name.
type Access struct {
	// Key is the shared secret of a private run. A peer learns nothing about the run until it proves that it has
	// the key.
	Key RunKey
	// Allow lists the only peers that may join. If it is empty, every peer may.
	Allow []consensus.Peer
}

// CheckPeer returns an error if id is not a valid peer ID.
func CheckPeer(id string) error {
	if _, err := peer.Decode(id); err != nil {
		return fmt.Errorf("%q is no peer id like 12D3KooWPjce", id)
	}
	return nil
}

// RunKey is the secret shared by the peers of a private run: 256 random bits, stored as 64 hexadecimal digits.
// Formatting it never reveals it.
type RunKey struct{ secret *[runKeySize]byte }

const runKeySize = 32

// Format implements fmt.Formatter. It prints a placeholder for every verb, to keep the key out of logs and errors.
func (k RunKey) Format(f fmt.State, _ rune) {
	if k.isSet() {
		f.Write([]byte("(a run key)")) //nolint:errcheck // fmt reports it
	}
}

// Fingerprint returns a short digest with which users can compare keys, or "" for the zero key. It reveals nothing
// useful about a random key. An attacker can test guesses of a weak key against it, at the same cost as against a
// handshake proof.
func (k RunKey) Fingerprint() string {
	if !k.isSet() {
		return ""
	}
	sum := k.mac([]byte("starling run key fingerprint 1"))
	return fmt.Sprintf("%x-%x", sum[:2], sum[2:4])
}

func (k RunKey) isSet() bool { return k.secret != nil }

// ParseRunKey parses a key in hexadecimal. The error does not quote the input.
func ParseRunKey(text string) (RunKey, error) {
	text = strings.TrimSpace(text)
	secret, err := hex.DecodeString(text)
	if err != nil || len(secret) != runKeySize {
		return RunKey{}, fmt.Errorf("%d characters that are no run key, which has %d hexadecimal digits",
			len(text), 2*runKeySize)
	}
	return RunKey{(*[runKeySize]byte)(secret)}, nil
}

// LoadRunKey reads a key from a file, which must be accessible only to its owner.
func LoadRunKey(path string) (RunKey, error) {
	content, err := readSecret("run key", path)
	if err != nil {
		return RunKey{}, err
	}
	if content, err = charset.Decode(content); err != nil {
		return RunKey{}, fmt.Errorf("run key %s: %w", path, err)
	}
	key, err := ParseRunKey(string(content))
	if err != nil {
		return RunKey{}, fmt.Errorf("run key %s holds %w: copy it from a peer of the run once more", path, err)
	}
	return key, nil
}

// LoadOrCreateRunKey is like LoadRunKey, but if the file does not exist it writes a new key there, with mode 0600.
func LoadOrCreateRunKey(path string) (key RunKey, created bool, err error) {
	key, err = LoadRunKey(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return key, false, err
	}
	key.secret = new([runKeySize]byte)
	rand.Read(key.secret[:])
	return key, true, key.Save(path)
}

// Secret returns a copy of the key's bytes, or nil for the zero key.
func (k RunKey) Secret() []byte {
	if !k.isSet() {
		return nil
	}
	return bytes.Clone(k.secret[:])
}

// Save writes the key to a new file with mode 0600. It fails if the file exists.
func (k RunKey) Save(path string) error {
	if !k.isSet() {
		return fmt.Errorf("write run key %s: the key is not set", path)
	}
	return writeNew("run key", path, []byte(hex.EncodeToString(k.secret[:])+"\n"))
}

// mac returns the HMAC of message, which reveals nothing to peers without the key.
func (k RunKey) mac(message []byte) []byte {
	code := hmac.New(sha256.New, k.secret[:])
	code.Write(message)
	return code.Sum(nil)
}
