package gossip

import (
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
	"github.com/starling-ml/starling/wire"
)

// Access is who may take part in a run. The zero value lets in everybody who trains the same model under
// the same run name.
type Access struct {
	// Key is what all peers of a private run hold. Nobody is told anything about the run before it has
	// proved that it holds the key.
	Key RunKey
	// Allow are the only peers that may take part; without any, every peer may.
	Allow []consensus.Peer
}

// CheckPeer tells why a text is no peer id.
func CheckPeer(id string) error {
	if _, err := peer.Decode(id); err != nil {
		return fmt.Errorf("%q is no peer id like 12D3KooWPjce", id)
	}
	return nil
}

// RunKey is the secret that the peers of a private run share: 256 random bits. It is written as 64
// hexadecimal digits, and never printed.
type RunKey struct{ secret *[runKeySize]byte }

const runKeySize = 32

// Format keeps the key out of logs and errors, whatever verb prints it.
func (k RunKey) Format(f fmt.State, _ rune) {
	if k.isSet() {
		f.Write([]byte("(a run key)")) //nolint:errcheck // fmt reports it
	}
}

// Fingerprint is a short name of the key, by which people see whether two peers have the same; empty without a key. It
// tells nothing about 256 random bits. Who guesses a key that somebody made up can check the guess with it, as with the
// proof of a handshake, and at the same cost.
func (k RunKey) Fingerprint() string {
	if !k.isSet() {
		return ""
	}
	code := hmac.New(sha256.New, k.secret[:])
	code.Write([]byte("starling run key fingerprint 1"))
	sum := code.Sum(nil)
	return fmt.Sprintf("%x-%x", sum[:2], sum[2:4])
}

func (k RunKey) isSet() bool { return k.secret != nil }

// ParseRunKey reads a key as it is written in files and environment variables. The error does not repeat
// the text.
func ParseRunKey(text string) (RunKey, error) {
	text = strings.TrimSpace(text)
	secret, err := hex.DecodeString(text)
	if err != nil || len(secret) != runKeySize {
		return RunKey{}, fmt.Errorf("%d characters that are no run key, which has %d hexadecimal digits",
			len(text), 2*runKeySize)
	}
	return RunKey{(*[runKeySize]byte)(secret)}, nil
}

// LoadRunKey reads the key in a file that only its owner may read.
func LoadRunKey(path string) (RunKey, error) {
	content, err := readSecret("run key", path)
	if err != nil {
		return RunKey{}, err
	}
	key, err := ParseRunKey(string(content))
	if err != nil {
		return RunKey{}, fmt.Errorf("run key %s holds %w: copy it from a peer of the run once more", path, err)
	}
	return key, nil
}

// LoadOrCreateRunKey reads the key in a file, or makes one and writes it there, readable by its owner
// alone; created tells which.
func LoadOrCreateRunKey(path string) (key RunKey, created bool, err error) {
	key, err = LoadRunKey(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return key, false, err
	}
	key.secret = new([runKeySize]byte)
	rand.Read(key.secret[:])
	return key, true, writeNew("run key", path, []byte(hex.EncodeToString(key.secret[:])+"\n"))
}

// blind is a name for a run that says nothing to those who have not got the key.
func (k RunKey) blind(run wire.Hash) wire.Hash {
	code := hmac.New(sha256.New, k.secret[:])
	code.Write([]byte("starling run alias 1"))
	code.Write(run[:])
	return wire.Hash(code.Sum(nil))
}
