//go:build linux

package host

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/environ"
	"github.com/starling-ml/starling/internal/test/testkit"
)

func TestALoginsVariablesSurviveItsStartUpFiles(t *testing.T) {
	t.Parallel()
	const export = "export X='a\nb'\n"
	for profile, works := range map[string]bool{
		"case $- in *i*) ;; *) return; esac; printf Welcome\n" + export: true,
		"[ \"$TMUX\" ] || exit\n" + export:                              true,
		export + "exec sh":                                              true,
		"read answer\n" + export:                                        true,
		"exit":                                                          false,
	} {
		home := t.TempDir()
		write(t, home, ".profile", profile)
		env, err := readLogin(environ.List{"HOME=" + home, "PATH=/of/sshd:/usr/bin:/bin"})
		if (err == nil) != works || works && (env.Get("X") != "a\nb" || !strings.Contains(env.Get("PATH"), "/of/sshd")) {
			t.Errorf("%q: got %q, %v", profile, env, err)
		}
	}
	if got := mergePaths("/conda:/usr/local/bin:/bin", "/image:/bin"); got != "/conda:/image:/usr/local/bin:/bin" {
		t.Errorf("the PATH is %s", got)
	}
}

func TestTheKeeperLeavesItsSessionOnlyWithLingering(t *testing.T) {
	bin := t.TempDir()
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	testkit.WriteProgram(t, bin+"/systemd-run", "#!/bin/sh\n")
	for answer, want := range map[string]bool{"yes": true, "no": false} {
		testkit.WriteProgram(t, bin+"/loginctl", "#!/bin/sh\necho Linger="+answer)
		if got := outlastLogout(t.Context()); slices.Contains(got, "--scope") != want {
			t.Errorf("Linger=%s: got %q", answer, got)
		}
	}
}
