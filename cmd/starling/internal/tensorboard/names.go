package tensorboard

import (
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"unicode"

	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/testnet/eventlog"
)

// testnetFolder returns the folder of the testnet run that a log belongs to, or "" for the log of an agent. Such a
// folder holds a journal and peers/NAME/events.jsonl.
func testnetFolder(log string, line *eventlog.Line) string {
	folder := filepath.Dir(log)
	if isJournal(line) {
		return folder
	}
	if peers := filepath.Dir(folder); filepath.Base(peers) == "peers" {
		if _, err := os.Stat(filepath.Join(filepath.Dir(peers), "events.jsonl")); err == nil {
			return filepath.Dir(peers)
		}
	}
	return ""
}

func isJournal(line *eventlog.Line) bool { return line.Peer == "network" }

// runName returns the relative folder of a TensorBoard run. It does not depend on the path by which the log was found,
// so exports of a folder and of its parent agree.
func runName(testnetFolder string, line *eventlog.Line) string {
	if testnetFolder == "" { // agents on one machine have the same default name
		return filepath.Join(escape(line.Run), escape(line.Name+"-"+observe.ShortID(line.Peer)))
	}
	name := "peer-" + line.Name
	if isJournal(line) {
		name = "average"
	}
	parent := filepath.Base(filepath.Dir(testnetFolder))
	return filepath.Join(escape(parent), escape(filepath.Base(testnetFolder)), escape(name))
}

// maxName is the length in bytes beyond which a name is shortened. File systems allow 255.
const maxName = 200

// escape turns any text into one element of a path. It percent-encodes what is not portable, so that different names
// stay different.
func escape(name string) string {
	if name == "" {
		return "%"
	}
	var b strings.Builder
	for i, r := range name {
		inner := i > 0 && i < len(name)-1
		switch {
		case b.Len() > maxName:
			return b.String() + suffix(name)
		case unicode.IsLetter(r), unicode.IsDigit(r), strings.ContainsRune("-_=+,@", r), inner && (r == '.' || r == ' '):
			b.WriteRune(r)
		default:
			for _, c := range []byte(string(r)) {
				fmt.Fprintf(&b, "%%%02X", c)
			}
		}
	}
	return b.String()
}

// suffix distinguishes names that would otherwise be equal.
func suffix(text string) string { return fmt.Sprintf("~%08x", crc32.ChecksumIEEE([]byte(text))) }
