package membership

import (
	"fmt"
	"testing"
)

var seedCases = map[string]string{ // an empty value: an error
	"lab.example.org":                 "ip lab.example.org [/tcp/4001 /udp/4001/quic-v1]",
	"node_1:7":                        "ip node_1 [/tcp/7 /udp/7/quic-v1]",
	"192.0.2.7:65535":                 "ip 192.0.2.7 [/tcp/65535 /udp/65535/quic-v1]",
	"2001:db8::7":                     "ip 2001:db8::7 [/tcp/4001 /udp/4001/quic-v1]",
	"[2001:db8::7]":                   "ip 2001:db8::7 [/tcp/4001 /udp/4001/quic-v1]",
	"[2001:db8::7]:7":                 "ip 2001:db8::7 [/tcp/7 /udp/7/quic-v1]",
	"/ip4/192.0.2.7/tcp/7":            "ip4 192.0.2.7 [/tcp/7]",
	"/dns/lab.example.org/tcp/7":      "ip lab.example.org [/tcp/7]",
	"/dns6/example.org/udp/7/quic-v1": "ip6 example.org [/udp/7/quic-v1]",

	"": "", ":7": "", "lab:": "", "lab:0": "", "lab:65536": "", "lab:http": "", "192.0.2": "", "4001": "",
	"two words": "", "-lab": "", "fe80::1%eth0": "", "http://lab:7": "",
	"/": "", "/tcp/7": "", "/ip4/192.0.2.7": "", "/ip4/192.0.2.7/udp/7": "", "/ip4/192.0.2.7/tcp/7/ws": "",
	"12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA": "",
}

func TestParseSeed(t *testing.T) {
	t.Parallel()
	for text, want := range seedCases {
		got := ""
		s, err := ParseSeed(text)
		if err == nil {
			got = fmt.Sprintf("%s %s %v", s.network, s.host, s.transports)
		}
		if got != want {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func FuzzParseSeed(f *testing.F) {
	for text := range seedCases {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s, err := ParseSeed(text)
		if err == nil && (s.Text != text || s.network == "" || s.host == "" || len(s.transports) == 0) {
			t.Errorf("%q gives the incomplete seed %+v", text, s)
		}
	})
}
