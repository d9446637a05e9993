package wire

import (
	"bytes"
	"errors"
	"strings"
	"testing"
)

// TestRestrict lets a stranger say what belongs to a handshake, and nothing that costs more.
func TestRestrict(t *testing.T) {
	f := testFormat()
	packets := testPackets()
	for name, want := range map[string]string{
		"hello": "", "challenge": "", "proof": "", "refuse": "", "welcome": "",
		"estimate": "packet of kind 1 before the handshake is over",
		"intent":   "packet of kind 3 before the handshake is over",
		"summary":  "packet of kind 32 before the handshake is over",
	} {
		encoded, err := f.Append(nil, packets[name])
		if err != nil {
			t.Fatal(err)
		}
		r := NewReader(bytes.NewReader(append(encoded, encoded...)), f)
		r.Restrict(1024)
		_, _, err = r.Next()
		var refused *Error
		if want == "" && err != nil || want != "" && (!errors.As(err, &refused) || refused.Detail != want || !refused.Lost) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
	}
	encoded, err := f.Append(nil, packets["hello"])
	if err != nil {
		t.Fatal(err)
	}
	r := NewReader(bytes.NewReader(append(encoded, encoded...)), f)
	r.Restrict(len(encoded) - headerSize - checksumSize)
	if _, _, err := r.Next(); err != nil {
		t.Error(err)
	}
	r.Restrict(20)
	if _, _, err := r.Next(); err == nil || !strings.Contains(err.Error(), "20 are allowed") {
		t.Errorf("a long hello: %v", err)
	}
	r = NewReader(bytes.NewReader(encoded), f)
	r.Restrict(1)
	r.Restrict(0)
	if _, _, err := r.Next(); err != nil {
		t.Errorf("after the handshake: %v", err)
	}
}

// TestTimeless reads the packets of a handshake in any version, so that two versions can part in peace.
func TestTimeless(t *testing.T) {
	f := testFormat()
	for name, packet := range testPackets() {
		_, err := f.Decode(damage(t, f, packet, setByte(4, 200)))
		if read := err == nil; read != packet.kind().versionless() {
			t.Errorf("%s of version 200: %v", name, err)
		}
	}
}
