package charset

import (
	"bytes"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

func TestDecode(t *testing.T) {
	encodings := map[string]encoding.Encoding{
		"UTF-8":            encoding.Nop,
		"UTF-8 with mark":  unicode.UTF8BOM,
		"UTF-16LE":         utf16LE,
		"UTF-16BE":         utf16BE,
		"UTF-16LE, marked": unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
		"UTF-16BE, marked": unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
		"UTF-32LE, marked": utf32.UTF32(utf32.LittleEndian, utf32.UseBOM),
		"UTF-32BE, marked": utf32.UTF32(utf32.BigEndian, utf32.UseBOM),
	}
	for name, e := range encodings {
		for _, want := range []string{"a", "größe: 1\nname: 東京一 🐦\n", strings.Repeat("0 1\n", 5000)} {
			for _, end := range []string{"\n", "\r\n", "\r"} {
				file, err := e.NewEncoder().Bytes([]byte(strings.ReplaceAll(want, "\n", end)))
				if err != nil {
					t.Fatal(err)
				}
				if got, err := Decode(file); err != nil || string(got) != want {
					t.Errorf("%s, lines end in %q: got %.40q, %v; want %.40q", name, end, got, err, want)
				}
			}
		}
	}
}

func TestDecodeKeepsCodePages(t *testing.T) {
	const file = "gr\xf6\xdfe\n"
	if got, err := Decode([]byte(file)); err != nil || string(got) != file {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestDecodeNamesTheCause(t *testing.T) {
	for file, want := range map[string]string{
		"{\\rtf1\\ansi a: 1}":                      "rich text",
		"PK\x03\x04\x14\x00":                       "zip archive",
		"\x1f\x8b\x08\x00":                         "gzip",
		strings.Repeat("a: 1\n", 9) + "b\x00:\x00": "line 10 has zero bytes",
	} {
		if _, err := Decode([]byte(file)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", file, err, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("\xff\xfea\x00\r\x00\n\x00"))
	f.Fuzz(func(t *testing.T, file []byte) {
		if text, err := Decode(file); err == nil && bytes.ContainsAny(text, "\r\x00") {
			t.Errorf("%q became %q", file, text)
		}
	})
}
