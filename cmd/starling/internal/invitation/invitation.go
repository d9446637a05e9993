// Package invitation encodes what a new peer needs to join a run as one word: the run's name and key, addresses of
// members, and the settings that all peers share.
//
// An invitation is untrusted input. [Decode] accepts only printable text and the keys in allow.go, none of which names
// a command, a file or an address to listen on.
package invitation

import (
	"bytes"
	"compress/flate"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"
	"unicode"
)

// Invitation is the content of a token.
type Invitation struct {
	Run     string   `json:"run"`
	Key     []byte   `json:"key,omitempty"` // the run key; empty for an open run
	Peers   []string `json:"peers"`         // values for network.peers
	Expires int64    `json:"expires"`       // Unix time
	// Settings holds values by configuration key. A value is a bool, a json.Number, a string, or a list or map of values.
	Settings map[string]any `json:"settings,omitempty"`
	// Needs lists the keys whose values the joining user must supply. See Describe.
	Needs []string `json:"needs,omitempty"`
}

// A token is prefix and then, in base 32, the length of the payload (2 bytes), the payload (deflated JSON) and the
// first bytes of the SHA-256 of both. Base 32 has no character that a shell or a chat program interprets.
const (
	version     = "1"
	prefix      = "starling" + version + "-"
	lengthBytes = 2
	sumBytes    = 6

	// MaxToken is the largest length of a token. It fits the command line of Windows.
	MaxToken = 8000
	// MaxText is the largest length of a token with the line breaks and quote marks around it.
	MaxText = 4 * MaxToken
	maxJSON = 64 << 10

	// clockTolerance is how far the clocks of two machines may differ.
	clockTolerance = time.Hour
)

var (
	encoding = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)
	start    = regexp.MustCompile(`starling(\d{1,4})-`)
)

// Errors of Decode that more text may resolve.
var (
	ErrMissing   = errors.New("that is not an invitation: run starling invite on a member, and paste the whole line")
	ErrTruncated = errors.New("the invitation is truncated")
)

var errAltered = errors.New("the invitation was altered (wrong checksum): copy it again, or ask for a new one")

// Encode returns the token.
func (inv *Invitation) Encode() (string, error) {
	if err := inv.check(); err != nil {
		return "", err
	}
	text, err := json.Marshal(inv)
	if err != nil {
		return "", err
	}
	token := seal(text)
	if len(text) > maxJSON || len(token) > MaxToken {
		return "", errors.New("the run's settings are too large for an invitation: copy the configuration and the " +
			"run key to the other machine instead")
	}
	return token, nil
}

// seal returns the token for a JSON text.
func seal(text []byte) string {
	packet := bytes.NewBuffer(make([]byte, lengthBytes))
	w, _ := flate.NewWriter(packet, flate.BestCompression) // the level is valid, and a buffer does not fail
	_, _ = w.Write(text)
	_ = w.Close()
	body := packet.Bytes()
	binary.BigEndian.PutUint16(body, uint16(len(body)-lengthBytes))
	sum := sha256.Sum256(body)
	return prefix + encoding.EncodeToString(append(body, sum[:sumBytes]...))
}

// Decode reads a token. It ignores text before it, and the white space and quote marks that mail and chat programs
// add. It does not check the expiry. Its errors never contain the token.
func Decode(text string) (*Invitation, error) {
	if len(text) > MaxText {
		return nil, fmt.Errorf("the text has more than %d characters: paste only the invitation", MaxText)
	}
	text = strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) || strings.ContainsRune(">\"'`\\“”„‘’\ufffd", r) {
			return -1 // U+FFFD stands for a quote or a space in a code page
		}
		if unicode.Is(unicode.Pd, r) {
			return '-'
		}
		return unicode.ToLower(r)
	}, text)
	at := start.FindStringSubmatchIndex(text)
	if at == nil {
		return nil, ErrMissing
	}
	if v := text[at[2]:at[3]]; v != version {
		return nil, fmt.Errorf("the invitation has format %s, and this program reads format %s: upgrade starling", v, version)
	}
	payload, err := unseal(text[at[1]:])
	if err != nil {
		return nil, err
	}
	inv := &Invitation{}
	decoder := json.NewDecoder(io.LimitReader(flate.NewReader(bytes.NewReader(payload)), maxJSON))
	decoder.UseNumber()
	decoder.DisallowUnknownFields()
	if decoder.Decode(inv) != nil { // the error may quote the content
		return nil, errors.New("this program cannot read the content of the invitation: upgrade starling, " +
			"or ask for a new one")
	}
	if err := inv.check(); err != nil {
		return nil, fmt.Errorf("the invitation is refused: %w", err)
	}
	return inv, nil
}

// unseal checks the length and the checksum of what follows the prefix, and returns the payload.
func unseal(text string) ([]byte, error) {
	const headChars = 8 // the least that decode to whole bytes
	const advice = "copy the whole line; if it has line breaks, repeat the command with - in its place and paste it there"
	if len(text) < headChars {
		return nil, fmt.Errorf("%w: %s", ErrTruncated, advice)
	}
	head, err := encoding.DecodeString(text[:headChars])
	if err != nil || len(head) < lengthBytes {
		return nil, errAltered
	}
	size := lengthBytes + int(binary.BigEndian.Uint16(head))
	chars := encoding.EncodedLen(size + sumBytes)
	if len(prefix)+chars > MaxToken {
		return nil, errAltered
	}
	if len(text) < chars {
		return nil, fmt.Errorf("%w (%d of %d characters): %s", ErrTruncated, len(prefix)+len(text), len(prefix)+chars, advice)
	}
	packet, err := encoding.DecodeString(text[:chars])
	if err != nil || len(packet) != size+sumBytes || encoding.EncodeToString(packet) != text[:chars] {
		return nil, errAltered
	}
	if sum := sha256.Sum256(packet[:size]); !bytes.Equal(sum[:sumBytes], packet[size:]) {
		return nil, errAltered
	}
	if len(text) > chars {
		return nil, errors.New("other text follows the invitation: remove it, or put -- before a training command")
	}
	return packet[lengthBytes:size], nil
}

// CheckExpiry returns an error if the invitation has expired even on a clock that is an hour behind now.
func (inv *Invitation) CheckExpiry(now time.Time) error {
	if now.Add(-clockTolerance).Unix() <= inv.Expires {
		return nil
	}
	return fmt.Errorf("the invitation expired on %s, and this machine's clock reads %s: ask for a new one, or set the "+
		"clock", FormatTime(time.Unix(inv.Expires, 0)), FormatTime(now))
}

// FormatTime formats a time with its zone.
func FormatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }
