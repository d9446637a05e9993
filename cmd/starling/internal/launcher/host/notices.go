package host

import (
	"bytes"
	"encoding/json"
	"os"

	"github.com/starling-ml/starling/internal/notice"
)

// maxNotice bounds the text and the cause of a notice.
const maxNotice = 4096

// Notify appends a notice to those of the run in a folder. A failure shows as Status.DiskFull.
func Notify(folder string, n notice.Notice) {
	n.Text = n.Text[:min(len(n.Text), maxNotice)]
	n.Cause = n.Cause[:min(len(n.Cause), maxNotice)]
	if file, err := OpenLines(runDir(folder).path(noticesFile)); err == nil {
		_ = json.NewEncoder(file).Encode(n) //nolint:errchkjson // see above
		_ = file.Close()
	}
}

// notices returns the complete notices from an offset on, and the offset after them.
func (d runDir) notices(offset int64) (notices []notice.Notice, next int64) {
	if info, err := os.Stat(d.path(noticesFile)); err != nil || info.Size() < offset { // each start begins a new file
		offset = 0
	}
	text, next := readFrom(d.path(noticesFile), offset)
	for line := range bytes.Lines(text) {
		var n notice.Notice
		if !bytes.HasSuffix(line, []byte("\n")) {
			next -= int64(len(line))
		} else if json.Unmarshal(line, &n) == nil {
			notices = append(notices, n)
		}
	}
	return notices, next
}
