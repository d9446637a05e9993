package launcher

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

func TestTheNameOfThisMachineNeedsNoSSH(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	own, err := os.Hostname()
	if _, missing := exec.LookPath("ssh"); err != nil || missing != nil {
		t.Skip(err, missing)
	}
	for config, want := range map[string]string{
		"":                                 Local,
		"Host *\nHostName 192.0.2.7\n":     own,
		"Host *\nProxyJump 192.0.2.7\n":    own,
		"Host other\nHostName 192.0.2.7\n": Local,
	} {
		s := Settings{SSHConfig: filepath.Join(t.TempDir(), "config"), Peers: []Peer{{Host: Host{Destination: own}}}}
		if err := os.WriteFile(s.SSHConfig, []byte(config), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := localise(t.Context(), s).Peers[0].Destination; got != want {
			t.Errorf("%q: got %s, want %s", config, got, want)
		}
	}
}

func TestThisMachineNeedNotHaveTheEnvironmentOfTheOthers(t *testing.T) {
	t.Parallel()
	present := t.TempDir()
	absent := filepath.Join(present, "absent")
	for _, c := range []struct{ flag, own, other, want string }{
		{flag: absent, own: absent, other: "gpu1"},
		{flag: present, own: present, other: "gpu1", want: present},
		{flag: absent, own: absent, other: Local, want: absent},
		{own: absent, other: "gpu1", want: absent},
	} {
		s := localise(t.Context(), Settings{Defaults: Host{Venv: c.flag}, Peers: []Peer{
			{Host: Host{Destination: Local, Venv: c.own}}, {Host: Host{Destination: c.other, Venv: c.flag}},
		}})
		if s.Peers[0].Venv != c.want || s.Peers[1].Venv != c.flag {
			t.Errorf("%+v: got %+v", c, s.Peers)
		}
	}
}
