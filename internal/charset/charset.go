// Package charset converts text files, as editors, shells and spreadsheets save them, to UTF-8.
package charset

import (
	"bufio"
	"bytes"
	"fmt"
	"io"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// headSize is the number of bytes from which an encoding is recognised.
const headSize = 512

// marks are the byte order marks. That of UTF-32LE starts with that of UTF-16LE and so comes first.
var marks = []struct {
	mark     string
	encoding encoding.Encoding
}{
	{"\xef\xbb\xbf", encoding.Nop},
	{"\xff\xfe\x00\x00", utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)},
	{"\x00\x00\xfe\xff", utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)},
	{"\xff\xfe", utf16LE},
	{"\xfe\xff", utf16BE},
}

var (
	utf16LE = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	utf16BE = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
)

// NewReader returns the text of r in UTF-8 and without a byte order mark. It converts UTF-16, with or without a mark,
// and UTF-32. Other bytes pass unchanged, so the text may be in a code page such as Windows-1252.
func NewReader(r io.Reader) io.Reader {
	b := bufio.NewReader(r)
	head, _ := b.Peek(headSize) // the next Read repeats the error
	e, skip := sniff(head)
	_, _ = b.Discard(skip) // these bytes are buffered
	if e == nil || e == encoding.Nop {
		return b
	}
	return e.NewDecoder().Reader(b)
}

// Recognised reports whether a file has a byte order mark or is UTF-16.
func Recognised(file []byte) bool {
	e, _ := sniff(file[:min(len(file), headSize)])
	return e != nil
}

// sniff returns the Unicode encoding of a text that starts with head, or nil, and the length of its byte order mark.
func sniff(head []byte) (encoding.Encoding, int) {
	for _, m := range marks {
		if bytes.HasPrefix(head, []byte(m.mark)) {
			return m.encoding, len(m.mark)
		}
	}
	// In UTF-16 without a mark, every ASCII character has a zero byte on the same side.
	var zeros [2]int
	for i, c := range head {
		if c == 0 {
			zeros[i%2]++
		}
	}
	switch units := len(head) / 2; {
	case 4*zeros[1] > units && zeros[1] > 8*zeros[0]:
		return utf16LE, 0
	case 4*zeros[0] > units && zeros[0] > 8*zeros[1]:
		return utf16BE, 0
	}
	return nil, 0
}

// Decode converts a whole file like NewReader, and ends every line with "\n". It refuses a file that is not plain text
// with an error that reads well after the file's name and a colon.
func Decode(file []byte) ([]byte, error) {
	if format := Format(file); format != "" {
		return nil, fmt.Errorf("the file is %s, not plain text: save it as plain text in UTF-8", format)
	}
	text, err := io.ReadAll(NewReader(bytes.NewReader(file)))
	if err != nil {
		return nil, fmt.Errorf("convert to UTF-8: %w", err)
	}
	if bytes.IndexByte(text, '\r') >= 0 {
		text = bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	}
	if i := bytes.IndexByte(text, 0); i >= 0 {
		return nil, fmt.Errorf("line %d has %s", 1+bytes.Count(text[:i], []byte("\n")), ZeroBytes)
	}
	return bytes.TrimSuffix(text, []byte("\x1a")), nil // the end-of-file character that copy /a appends
}

// ZeroBytes explains zero bytes in a text file.
const ZeroBytes = "zero bytes, so the file is binary or mixes UTF-16 with another encoding, as after >> in " +
	"PowerShell: save it as plain text in UTF-8"
