package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/cmd/starling/internal/invitation"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/settings"
)

func TestMisplacedKeyKeepsTheKind(t *testing.T) {
	for text, want := range map[string]string{
		"run: a\npeers: [b]": kindAgent, "peers.count: 4": kindTestnet, "peers: 4\nsweep: {}\nrun: a": kindTestnet,
	} {
		if got := kindOf([]settings.File{{Text: []byte(text)}}); got != want {
			t.Errorf("%q: got %s", text, got)
		}
	}
}

func TestInvitationSavedByWindows(t *testing.T) {
	token, err := (&invitation.Invitation{Run: "lab", Peers: []string{"/ip4/127.0.0.1/tcp/4001"}, Expires: 1}).Encode()
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{
		"\xff\xfe" + strings.Join(strings.Split(token+"\r\n", ""), "\x00") + "\x00",
		"\ufeff“" + strings.Replace(token, "-", "–", 1) + "”", "\x93" + token + "\x94\r\n",
	} {
		if inv, err := new(join).readInvitation(strings.NewReader(text)); err != nil || inv.Run != "lab" {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestTheCommandThatStartsAnAgentAgainHasItsScript(t *testing.T) {
	t.Parallel()
	for want, script := range map[string][]string{
		hint.Command("up", "--fresh"):                                   nil,
		hint.Command("exec", "--fresh", "--", "python3", "my train.py"): {"python3", "my train.py"},
	} {
		u, cmd := &up{script: script}, &cobra.Command{}
		u.flags(cmd)
		u.files = []string{"agent.yaml"}
		if got := u.commands(cmd.Flags())("up", "--fresh"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestAMultiaddrIsNotTheAddressOfAnAgent(t *testing.T) {
	t.Parallel()
	_, _, err := new(inputs).askAgent(t.Context(), nil, []string{"/ip4/127.0.0.1/tcp/4001"})
	if err == nil || !strings.Contains(err.Error(), "give the host:port") {
		t.Errorf("got %v", err)
	}
}
