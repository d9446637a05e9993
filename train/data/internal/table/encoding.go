package table

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
)

// western is the code page that is assumed where the text looks Western European in it.
const western = "windows-1252"

// codePages are those in which Excel saves CSV, on Windows, macOS and as MS-DOS text.
var codePages = []string{
	western, "windows-1250", "windows-1251", "windows-1253", "windows-1254", "windows-1255", "windows-1256",
	"windows-1257", "windows-874", "shift_jis", "gbk", "euc-kr", "big5", "macintosh", "cp850",
}

// codePage returns the encoding of a name, or nil.
func codePage(name string) encoding.Encoding {
	switch strings.ToLower(name) {
	case "cp850":
		return charmap.CodePage850
	case "cp437":
		return charmap.CodePage437
	}
	e, _ := htmlindex.Get(name)
	return e
}

// chooseEncoding sets the code page of a file that is not Unicode, if the request names it or has names that are
// spelled in it. Otherwise each cell that matters is decoded by itself, so that other cells cannot cause an error.
func (f *file) chooseEncoding(r Request) (err error) {
	if f.unicode {
		return nil
	}
	f.codePage = r.Format.Encoding
	if f.codePage == "" {
		if f.codePage = spelledIn(f.head, r); f.codePage == "" {
			return nil
		}
	}
	f.encoding = codePage(f.codePage)
	f.head, err = f.encoding.NewDecoder().Bytes(f.head)
	return err
}

// spelledIn returns the code page in which text contains more of a request's names than in UTF-8 or Windows-1252.
func spelledIn(text []byte, r Request) string {
	names := slices.Clone(r.names())
	if r.Label != nil {
		names = append(names, r.Label.Classes...)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return utf8.RuneCountInString(name) == len(name) })
	const enough = 20
	best, most := "", 0
	for _, page := range append([]string{"utf-8"}, codePages...) {
		found := 0
		for _, name := range names[:min(len(names), enough)] {
			spelled, err := codePage(page).NewEncoder().Bytes([]byte(name))
			if err == nil && bytes.Contains(text, spelled) {
				found++
			}
		}
		if found > most {
			best, most = page, found
		}
	}
	if best == "utf-8" || best == western {
		return ""
	}
	return best
}

// decode returns a cell as text. A cell that is not UTF-8 is decoded as Windows-1252.
func decode(cell []byte) string {
	if utf8.Valid(cell) {
		return string(cell)
	}
	return strings.TrimSpace(decodeAs(western, cell))
}

func decodeAs(page string, cell []byte) string {
	text, _ := codePage(page).NewDecoder().Bytes(cell) // invalid bytes become U+FFFD
	return string(text)
}

// notWestern matches what Western European text lacks and other code pages give when read as Windows-1252: unusual
// signs, a capital after a small letter, three accented letters in a row, or no ASCII letter or digit.
var notWestern = regexp.MustCompile(
	`[^\x00-\x7fÀ-ÖØ-öø-ÿœŒ\x{a0}°µ²³€£§–’]|\pL[°³£§]\pL|\p{Ll}[À-ÞŒ]|[À-ÿ]{3}|^[^A-Za-z0-9]*$`)

// guessName checks a name that is taken from the file. If the name is not UTF-8, its code page is a guess: the reader
// warns of a plausible guess and refuses any other.
func (b *body) guessName(line int, cell []byte) error {
	text, setting := decode(cell), b.request.Format.setting("encoding")
	// A decoder replaces the bytes that it does not know, so that different names may become equal.
	if given := b.request.Format.Encoding; given != "" && strings.ContainsRune(text, utf8.RuneError) {
		return fmt.Errorf("%s:%d: %s is not text in %s: correct %s, or %s", b.Name, line, quote(text), given, setting,
			saveAsCSV)
	}
	if utf8.Valid(cell) {
		return nil
	}
	if !notWestern.MatchString(text) {
		if !b.guessed {
			b.warn(line, "the text is not UTF-8 and is read as %s, which gives %s; if that is wrong, set %s",
				western, quote(text), setting)
		}
		b.guessed = true
		return nil
	}
	readings := []string{quote(text) + " in " + western}
	for _, page := range []string{"windows-1250", "windows-1251", "macintosh", "cp850", "shift_jis", "gbk"} {
		if other := decodeAs(page, cell); other != text && !strings.ContainsRune(other, utf8.RuneError) {
			readings = append(readings, quote(other)+" in "+page)
		}
	}
	return fmt.Errorf("%s:%d: the text is not UTF-8, and reads %s: set %s to the right one, or %s",
		b.Name, line, strings.Join(readings, ", "), setting, saveAsCSV)
}
