package launcher

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestHostFile(t *testing.T) {
	t.Parallel()
	hosts, err := ParseHostFile("hosts", `# the lab
gpu1 slots=2 port=5000 memory=6GB   # as DeepSpeed writes it

ada@192.0.2.7	venv="~/my env" 'dir=/scratch/a#1' address=lab.example.org slow=2.5x link=20Mbit
"odd name" folder=/data/it"'"s`, Host{Venv: "~/env"})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]Host{
		{Destination: "gpu1", Count: 2, Port: 5000, Venv: "~/env", Memory: 6e9},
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
		"":                         "hosts names no host",
		"a\nb c":                   `hosts:2: "c" is not an option`,
		"a venv='x":                "hosts:1: the quote ' is not closed",
		"a port=65536":             "give a number from 1 to 65535",
		"a peers=-1":               "give a number from 1 to 256",
		"a slow=0.5":               "give a factor from 1 to 1000",
		"a memory=0":               "give a size above 0, such as 6GB",
		"a memory=6":               "give a size above 0, such as 6GB",
		"a address=b:70000":        "with :PORT",
		"ssh -p 2222 root@a":       PortAdvice,
		"'root@a -p 2222'":         PortAdvice,
		"ssh://root:secret@a":      "contains a password",
		"a,,b":                     `"" is not a host`,
		"gpu[3-1]":                 "as in gpu[1-3]",
		"g[1-200][1-200][1-200]":   "at most 256 peers",
		strings.Repeat("a", 600):   "the limit is 512",
		strings.Repeat("a", 200e3): "more than 8192 bytes",
		"a address=b/tcp/1":        "give an IP address or a host name",
		"a dir='x\x1b[2J'":         "has a control character",
		"a\n\n\nb link=slowly":     "hosts:4: link",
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

func TestFormsOfDestinations(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"root@a:2222,[2001:db8::7]:22,2001:db8::7": "ssh://root@a:2222 ssh://[2001:db8::7]:22 2001:db8::7",
		"ssh://root@a:22":                          "ssh://root@a:22",
		"gpu[1-2,7],n[09-10].lab":                  "gpu1 gpu2 gpu7 n09.lab n10.lab",
		"a, b ,c, peers=1":                         "a b c",
	} {
		hosts, err := ParseHostFile("hosts", line, Host{})
		var got []string
		for _, h := range hosts {
			got = append(got, sshForm(h.Destination))
		}
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, %v", line, got, err)
		}
	}
}

func TestPeersOfAHostTakeConsecutiveForwardedPorts(t *testing.T) {
	t.Parallel()
	peers, err := AddPeers(nil, []Host{{Destination: "a", Count: 2, Address: "192.0.2.7:40100"}})
	if err != nil || peers[1].Address != "192.0.2.7:40101" || peers[1].Port != 4002 {
		t.Errorf("got %+v, %v", peers, err)
	}
}
