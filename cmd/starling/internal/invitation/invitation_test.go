package invitation

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/settings"
)

const (
	peerID = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN"
	member = "/ip4/192.0.2.7/tcp/4001/p2p/" + peerID
)

// load reads a configuration in an environment with a secret.
func load(text string) (*config.Config, error) {
	c, _, err := config.Load(settings.Sources{
		Files: []settings.File{{Name: "agent.yaml", Text: []byte(text)}}, Environ: []string{"SECRET=leaked"},
	})
	return c, err
}

// invite returns a configuration with the given sections, and the token for it.
func invite(t testing.TB, sections string) (*config.Config, string) {
	t.Helper()
	c, err := load("version: 1\nrun: lab\n" + sections)
	if err != nil {
		t.Fatal(err)
	}
	inv, err := New(c, c.Worker.Kind != config.KindBuiltin)
	if err != nil {
		t.Fatal(err)
	}
	inv.Key, inv.Peers = bytes.Repeat([]byte{7}, keyBytes), []string{member}
	token, err := inv.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return c, token
}

// forge returns a token with a valid checksum and more fields, which may replace the required ones.
func forge(fields string) string {
	return seal([]byte(`{"run":"lab","peers":["` + member + `"],` + fields + `}`))
}

func TestTheJoinerGetsTheSharedSettings(t *testing.T) {
	for _, sections := range []string{
		"",
		"train: {goal: sooner, min_peers: 4}",
		"train: {goal: better}",
		"train: {goal: sooner, batches: shared, min_bits: 32}\nnetwork: {dead_after: 1m}\ntopology: {forget_after: 1h}\n" +
			"worker: {speakers: [a, '1'], python: {attach: true, loss: sum, seed: '007', hash_seed: '0'}}",
		"train: {recipe: quorum, wait: {quorum: 1, grace: 0.5x, timeout: 2s}, codec: {kind: top-k, keep: 0.1}, " +
			"lr: 1e-7, seed: 9223372036854775807, lr_schedule: {kind: cosine, steps: 9}, task: {model: mlp-8}, " +
			"stop: {time: 90m, target: {metric: eval/loss, at_most: 0}}}\ntopology: {graph: circulant, degree: 2}",
		"train: {recipe: pulse, pulse: {jump: true}, seed: 0}\naccess: {allow: [" + peerID + "]}\n" +
			"data: {partitions: [{only_classes: [0, 1]}, {}]}",
		"topology: {graph: edges, edges: [[0, 1, 0.5]], ignore_weights: true, members: [a, b]}",
	} {
		want, token := invite(t, sections)
		if !regexp.MustCompile(`^starling1-[a-z2-7]+$`).MatchString(token) {
			t.Errorf("token %s", token)
		}
		inv, err := Decode(token)
		if err != nil {
			t.Fatal(err)
		}
		got, err := load(inv.Config(nil))
		if want.Network.Peers = []string{member}; err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s\ngives\n%s%v", sections, inv.Config(nil), err)
		}
	}
}

func TestTheJoinerOfATableKeepsItsNamesAndTuning(t *testing.T) {
	const task = `task: {dataset: csv, path: allow.go, label: "a\u200cb", ` +
		`ignore: ["c\u200f"], categorical: [zip]}`
	for more, tunes := range map[string]bool{"": true, ", lr: 0.1": false} {
		want, token := invite(t, "train: {tune: true, balance: peers, "+task+more+"}")
		inv, err := Decode(token)
		if err != nil {
			t.Fatal(err)
		}
		got, err := load(inv.Config(map[string]any{"train.task.path": "allow.go"}))
		if err != nil || !reflect.DeepEqual(got.Train, want.Train) || got.Train.Spec().Tune != tunes {
			t.Errorf("%s gives\n%s%v", more, inv.Config(nil), err)
		}
	}
}

func TestFilesAndCommandsBecomeNeeds(t *testing.T) {
	const table = "train: {initial: private, task: {dataset: csv, path: allow.go, scale_by: private, label: y}}\n"
	for sections, want := range map[string]string{
		"checkpoint: {dir: private}":             "",
		"data: {index: 1, partitions: [{}, {}]}": "data.index",
		table:                                    "train.initial train.task.path train.task.scale_by",
		table + "worker: {kind: exec, command: [private]}": "train.initial worker.command",
	} {
		_, token := invite(t, sections)
		inv, err := Decode(token)
		if err != nil {
			t.Fatal(err)
		}
		if text := inv.Config(nil); strings.Join(inv.Needs, " ") != want || strings.Contains(text, "private") {
			t.Errorf("%s\nneeds %q and gives\n%s", sections, inv.Needs, text)
		}
	}
}

func TestMailMayReformatAToken(t *testing.T) {
	_, token := invite(t, "")
	wrapped := regexp.MustCompile(`.{7}`).ReplaceAllString(token, "$0\r\n> ")
	for _, text := range []string{
		"$ starling join " + token + "\n", wrapped, "`" + token + "`", strings.ToUpper(token),
		"\ufeff" + token[:40] + "\u200b\u00a0" + token[40:],
	} {
		if inv, err := Decode(text); err != nil || inv.Run != "lab" {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestEveryTruncationAndChangeIsNoticed(t *testing.T) {
	_, token := invite(t, "")
	for i := len(prefix); i < len(token); i++ {
		if _, err := Decode(token[:i]); !errors.Is(err, ErrTruncated) {
			t.Errorf("%d characters: %v", i, err)
		}
		for _, c := range "ab!" {
			_, err := Decode(token[:i] + string(c) + token[i+1:])
			inLength := i < len(prefix)+4 && errors.Is(err, ErrTruncated)
			if rune(token[i]) != c && !errors.Is(err, errAltered) && !inLength {
				t.Errorf("%c at %d: %v", c, i, err)
			}
		}
	}
}

func TestRefusedInvitations(t *testing.T) {
	_, token := invite(t, "")
	for text, want := range map[string]string{
		"hello":                                               "not an invitation",
		"starling2-" + token[len(prefix):]:                    "format 2, and this program reads format 1: upgrade",
		token + " python3 train.py":                           "put -- before",
		strings.Repeat(" ", MaxText) + token:                  "paste only the invitation",
		forge(`"command":["x"]`):                              "cannot read the content",
		forge(`"run":"` + strings.Repeat("a", maxJSON) + `"`): "cannot read the content",
		forge(`"run":"\u001b[2J"`):                            "not printable",
		forge(`"key":"AAAA"`):                                 "3 bytes",
		forge(`"peers":[]`):                                   "0 addresses",
		forge(`"peers":["/unix/tmp/s"]`):                      "not a network address",
		forge(`"peers":["a\nb"]`):                             "not a network address",
		forge(`"needs":["\u001b"]`):                           "it asks for",
		forge(`"settings":{"worker.command":["x"]}`):          "may not",
		forge(`"settings":{"worker.env":{"path":"x"}}`):       "may not",
		forge(`"settings":{"network.listen":[]}`):             "may not",
		forge(`"settings":{"train.task.path":"x"}`):           "may not",
		forge(`"settings":{"train.task":{"path":"x"}}`):       "may not",
		forge(`"settings":{"train.recipe":"a\nworker: {}"}`):  "not printable",
		forge(`"settings":{"train.recipe":"\u202e"}`):         "not printable",
		forge(`"settings":{"train.stop":{"a: 1\nb":1}}`):      "not a key",
		forge(`"settings":{"train.stop":null}`):               "missing",
		forge(`"settings":{"train.stop":[[[[[1]]]]]}`):        "too deeply",
	} {
		if _, err := Decode(text); err == nil || !strings.Contains(err.Error(), want) || !printable(err.Error()) {
			t.Errorf("got %q, want %q", err, want)
		}
	}
}

func TestStringsStayLiteral(t *testing.T) {
	for _, text := range []string{
		"${SECRET}", "$${SECRET}", "$", `a", worker: {kind: attach}, b: "`, `a\`, `\n`, "*a", "&a", "!!binary", "# a", "null",
		"1e3", "größe 面积", "---",
	} {
		c := config.Default()
		c.Run, c.Data.Partitions = text, []settings.Partition{{OnlyClasses: []settings.Word{settings.Word(text)}}}
		inv, err := New(c, false)
		if err != nil {
			t.Fatal(err)
		}
		got, err := load(inv.Config(nil))
		if err != nil || got.Run != text || !reflect.DeepEqual(got.Data, c.Data) {
			t.Errorf("%q gives\n%s%v", text, inv.Config(nil), err)
		}
	}
}

func TestExpiryAllowsForClocksAnHourApart(t *testing.T) {
	expiry := time.Date(2030, 1, 2, 3, 4, 0, 0, time.UTC)
	inv := Invitation{Expires: expiry.Unix()}
	if err := inv.CheckExpiry(expiry.Add(time.Hour)); err != nil {
		t.Error(err)
	}
	err := inv.CheckExpiry(expiry.Add(61 * time.Minute))
	if err == nil || !strings.Contains(err.Error(), "expired on 2030-01-02 03:04 UTC") {
		t.Errorf("got %v", err)
	}
}

func TestEncodeRefusesWhatDecodeWould(t *testing.T) {
	edges := slices.Repeat([]any{json.Number("1")}, maxJSON)
	inv := Invitation{Run: "lab", Peers: []string{member}, Settings: map[string]any{"topology.edges": edges}}
	if _, err := inv.Encode(); err == nil || !strings.Contains(err.Error(), "too large") {
		t.Errorf("got %v", err)
	}
}

// FuzzDecode reads its input as a token and, to get past the checksum, as the content of one. No invitation may change
// a peer's own settings or put control characters into a message.
func FuzzDecode(f *testing.F) {
	_, token := invite(f, "")
	f.Add(token)
	f.Add(`{"run":"${SECRET}","peers":["` + member + `"],"needs":["data.index"],` +
		`"settings":{"train.stop":{"steps":5},"data.partitions":[{"only_classes":["a\"b"]}],"train.lr":1e-3}}`)
	f.Fuzz(func(t *testing.T, text string) {
		for _, token := range []string{text, seal([]byte(text))} {
			inv, err := Decode(token)
			if err != nil {
				if !printable(err.Error()) {
					t.Fatalf("error %q", err)
				}
				continue
			}
			got, err := load(inv.Config(nil))
			if err != nil {
				continue
			}
			want := config.Default()
			want.Version, want.Run, want.Name, want.Network.Peers = config.Version, inv.Run, got.Name, inv.Peers
			want.Network.DeadAfter = got.Network.DeadAfter
			want.Worker.Speakers, want.Worker.Python = got.Worker.Speakers, got.Worker.Python
			want.Access.Allow, want.Topology, want.Train, want.Data = got.Access.Allow, got.Topology, got.Train, got.Data
			paths := got.Topology.File + got.Train.Initial + got.Train.Task.Path + got.Train.Task.ScaleBy
			if !reflect.DeepEqual(got, want) || paths != "" {
				t.Fatalf("the configuration is\n%s", inv.Config(nil))
			}
		}
	})
}
