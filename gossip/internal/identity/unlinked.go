package identity

import (
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/starling-ml/starling/wire"
)

// A record lists its unlinked members among its addresses, as unlinkedPrefix and eight hexadecimal digits for each.
// Agents that predate the list skip an address that they cannot parse, so it needs no new wire version.
const (
	unlinkedPrefix  = "unlinked:"
	unlinkedPerText = (wire.MaxAddress - len(unlinkedPrefix)) / 8
)

// MaxUnlinked bounds Record.Unlinked.
const MaxUnlinked = 2 * unlinkedPerText

func joinUnlinked(ids []uint32) []string {
	var texts []string
	for chunk := range slices.Chunk(ids, unlinkedPerText) {
		var raw []byte
		for _, id := range chunk {
			raw = binary.BigEndian.AppendUint32(raw, id)
		}
		texts = append(texts, unlinkedPrefix+hex.EncodeToString(raw))
	}
	return texts
}

// splitUnlinked separates the addresses from the unlinked members. It ignores malformed and surplus entries.
func splitUnlinked(texts []string) (addrs []string, ids []uint32) {
	for _, text := range texts {
		digits, listed := strings.CutPrefix(text, unlinkedPrefix)
		if !listed {
			addrs = append(addrs, text)
			continue
		}
		raw, err := hex.DecodeString(digits)
		for ; err == nil && len(raw) >= 4 && len(ids) < MaxUnlinked; raw = raw[4:] {
			ids = append(ids, binary.BigEndian.Uint32(raw))
		}
	}
	return addrs, ids
}
