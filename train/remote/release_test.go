package remote

import (
	"bufio"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/build"
)

func TestAPackageOfAnotherReleaseIsWelcomedWithAWarning(t *testing.T) {
	t.Parallel()
	const python = "starling-python numpy 2.0"
	for _, c := range []struct{ software, release, want string }{
		{python, build.Version, ""},
		{"another client", "", ""},
		{python, "", "version 0.2.0 or older and this agent " + build.Version},
		{python, "", `pip uninstall starling-ml, then pip install --upgrade "starling-mesh @ git+https://`},
		{python, "9.1.0", "version 9.1.0 and this agent " + build.Version},
		{python, "\x1b[2J" + strings.Repeat("9", 99), `version \x1b[2J` + strings.Repeat("9", 28) + " and"},
	} {
		said := make(chan string, 2)
		l, err := Open(Config{
			Socket: filepath.Join(t.TempDir(), "s"),
			Say:    func(format string, args ...any) { said <- fmt.Sprintf(format, args...) },
		})
		if err != nil {
			t.Fatal(err)
		}
		conn, err := net.Dial("unix", l.config.Socket)
		if err != nil {
			t.Fatal(err)
		}
		hello := Message{
			Kind: "attach", Version: Version, Parameters: Sent, Tensors: vector(2), Software: c.software, Release: c.release,
		}
		if err := hello.Write(conn); err != nil {
			t.Fatal(err)
		}
		if m, err := Read(bufio.NewReader(conn), 0); err != nil || m.Kind != "welcome" || m.Release != build.Version {
			t.Errorf("%q: the answer is %+v, %v", c.release, m, err)
		}
		got := ""
		if len(said) > 0 {
			got = <-said
		}
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s %q: the agent says %q, want %q", c.software, c.release, got, c.want)
		}
		if err := l.Close(); err != nil {
			t.Error(err)
		}
		_ = conn.Close()
	}
}
