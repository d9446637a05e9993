package membership

import (
	"fmt"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/wire"
)

var bookRun = wire.RunHash("book")

// bookLine returns the line for one port of a numbered member.
func bookLine(member, port int) string {
	id := peer.ID(fmt.Sprintf("\x12\x20%032d", member)) // a SHA-256 multihash
	return fmt.Sprintf("/ip4/192.0.2.7/tcp/%d/p2p/%s\n", port, id)
}

func bookLines(n int, line func(i int) string) string {
	var text strings.Builder
	for i := range n {
		text.WriteString(line(i))
	}
	return text.String()
}

func TestParseBook(t *testing.T) {
	t.Parallel()
	ours, theirs := "run "+bookRun.String()+"\n", "run "+wire.RunHash("other").String()+"\n"
	a1, a2, b := bookLine(2, 1), bookLine(2, 2), bookLine(1, 1)
	member, port := func(i int) string { return bookLine(i, 1) }, func(i int) string { return bookLine(1, i) }
	for name, c := range map[string]struct{ text, want string }{
		"empty":          {"", ""},
		"order":          {bookComment + ours + a1 + b + a2, a1 + a2 + b},
		"no run":         {a1, ""},
		"another run":    {theirs + a1 + ours + b + theirs + a2, b},
		"CRLF":           {strings.ReplaceAll(ours+a1, "\n", "\r\n"), a1},
		"damaged lines":  {ours + "\x00\xff\n/ip4/192.0.2.7/tcp/1\n" + a1 + b[:len(b)-9], a1},
		"no address":     {ours + b[strings.Index(b, "/p2p/"):], ""},
		"many members":   {ours + bookLines(1000, member), bookLines(maxRemembered, member)},
		"many addresses": {ours + bookLines(1000, port), bookLines(wire.MaxAddresses+1, port)},
	} {
		if got := formatBook(parseBook(c.text, bookRun), bookRun); got != bookComment+ours+c.want {
			t.Errorf("%s: got\n%swant\n%s", name, got, c.want)
		}
	}
}

func FuzzParseBook(f *testing.F) {
	f.Add(bookLine(1, 1) + bookLine(2, 1) + bookLine(1, 2))
	f.Add("/dns/lab.example.org/tcp/1/p2p-circuit" + bookLine(1, 1) + "run 0\n" + bookLine(2, 1))
	f.Fuzz(func(t *testing.T, lines string) {
		text := formatBook(parseBook(formatBook(nil, bookRun)+lines, bookRun), bookRun)
		if again := formatBook(parseBook(text, bookRun), bookRun); again != text {
			t.Errorf("%q became %q", text, again)
		}
	})
}
