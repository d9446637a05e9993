package launcher

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestHostFile(t *testing.T) {
	t.Parallel()
	hosts, err := ParseHostFile("hosts", `# the lab
gpu1 slots=2 port=5000   # as DeepSpeed writes it

ada@192.0.2.7	venv="~/my env" 'dir=/scratch/a#1' address=lab.example.org slow=2.5x link=20Mbit
"odd name" folder=/data/it"'"s`, Host{Venv: "~/env"})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]Host{
		{Destination: "gpu1", Count: 2, Port: 5000, Venv: "~/env"},
		{
			Destination: "ada@192.0.2.7", Venv: "~/my env", Dir: "/scratch/a#1", Address: "lab.example.org", Slow: 2.5,
			Link: "20Mbit",
		},
		{Destination: "odd name", Folder: "/data/it's", Venv: "~/env"},
	}, hosts); diff != "" {
		t.Error(diff)
	}
}

func TestBadHostFiles(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"":                     "hosts names no host",
		"a\nb c":               `hosts:2: "c" is not an option`,
		"a venv='x":            "hosts:1: the quote ' is not closed",
		"a port=65536":         "give a number from 1 to 65535",
		"a peers=-1":           "give a number from 1 to 256",
		"a slow=0.5":           "give a factor from 1 to 1000",
		"a address=b:4001":     "without a port",
		"a address=b/tcp/1":    "give an IP address or a host name",
		"a dir='x\x1b[2J'":     "has a control character",
		"a\n\n\nb link=slowly": "hosts:4: link",
	} {
		if _, err := ParseHostFile("hosts", text, Host{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func joined(peers []Peer) string { return strings.Join(names(peers), " ") }

func TestPeersHaveDistinctPlainNames(t *testing.T) {
	t.Parallel()
	for want, hosts := range map[string][]Host{
		"gpu1 localhost":  {{Destination: "gpu1"}, {Destination: Local}},
		"peer-1 peer-2":   {{Destination: Local, Count: 2}},
		"a-1 b a-2":       {{Destination: "a"}, {Destination: "b"}, {Destination: "a"}},
		"lab lab-2 LAB-3": {{Destination: "x@lab"}, {Destination: "y@lab"}, {Destination: "LAB"}},
		"etc unnamed":     {{Destination: "../etc"}, {Destination: ".."}},
		"2001-db8-7 x":    {{Destination: "2001:db8::7"}, {Destination: "-x"}},
	} {
		if peers, err := AddPeers(nil, hosts); err != nil || joined(peers) != want {
			t.Errorf("got %q, %v, want %q", joined(peers), err, want)
		}
	}
}

func TestAddedPeersLeaveTheOthersAlone(t *testing.T) {
	t.Parallel()
	first, _ := AddPeers(nil, []Host{{Destination: "a"}})
	peers, err := AddPeers(first, []Host{{Destination: "a", Count: 2, Port: 5000}})
	if err != nil || joined(peers) != "a a-2 a-3" || peers[2].Index != 2 || peers[2].Port != 5001 {
		t.Fatalf("got %+v, %v", peers, err)
	}
	if err := SetPeerOption(peers, "slow", "a-2=3"); err != nil || peers[1].Slow != 3 || peers[2].Slow != 0 {
		t.Errorf("got %+v, %v", peers, err)
	}
	if err := SetPeerOption(peers, "link", "1Gbit"); err != nil || peers[0].Link != "1Gbit" || first[0].Link != "" {
		t.Errorf("got %+v, %v", peers, err)
	}
}

func TestFolderOfAHost(t *testing.T) {
	t.Parallel()
	for dir, want := range map[string]string{
		"": "./.starling/", "~": "./", "~/x/": "./x/", "-x": "./-x/", "/scratch": "/scratch/", "/": "/",
	} {
		if got := (Host{Destination: "a", Dir: dir}).dir(); got != want {
			t.Errorf("%q: got %q, want %q", dir, got, want)
		}
	}
}
