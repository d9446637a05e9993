package membership

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/internal/charset"
	"github.com/starling-ml/starling/wire"
)

// An address book file has a comment, the line "run HASH", and then one address per line, ending in /p2p/ID. The
// members that were seen last come first.
const (
	bookComment  = "# Members that this peer has met. It dials them when it starts. Delete this file to forget them.\n"
	maxBookBytes = maxRemembered * (wire.MaxAddresses + 1) * (wire.MaxAddress + 64)
)

// ReadBook returns the members of a run in an address book file. A missing file has none.
func ReadBook(path string, run wire.Hash) ([]peer.AddrInfo, error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(charset.NewReader(file), maxBookBytes))
	return parseBook(string(text), run), err
}

// parseBook skips lines that it cannot read, and the addresses of another run.
func parseBook(text string, run wire.Hash) []peer.AddrInfo {
	var members []peer.AddrInfo
	ours := false
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if hash, found := strings.CutPrefix(line, "run "); found {
			ours = hash == run.String()
		}
		info, err := peer.AddrInfoFromString(line)
		if !ours || err != nil || len(info.Addrs) == 0 {
			continue
		}
		switch i := slices.IndexFunc(members, func(m peer.AddrInfo) bool { return m.ID == info.ID }); {
		case i < 0 && len(members) < maxRemembered:
			members = append(members, *info)
		case i >= 0 && len(members[i].Addrs) <= wire.MaxAddresses:
			members[i].Addrs = append(members[i].Addrs, info.Addrs...)
		}
	}
	return members
}

func formatBook(members []peer.AddrInfo, run wire.Hash) string {
	var text strings.Builder
	fmt.Fprintf(&text, "%srun %s\n", bookComment, run)
	for _, member := range members {
		for _, addr := range member.Addrs {
			fmt.Fprintf(&text, "%s/p2p/%s\n", addr, member.ID)
		}
	}
	return text.String()
}

// writeBook replaces the file. It does not sync, because a lost update only delays a rejoin.
func writeBook(path, text string) error {
	if err := os.WriteFile(path+".tmp", []byte(text), 0o600); err != nil {
		return err
	}
	return os.Rename(path+".tmp", path)
}
