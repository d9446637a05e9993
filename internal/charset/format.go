package charset

import "bytes"

// Formats that Format recognises and that callers treat specially.
const (
	Zip     = "a zip archive or an Office document"
	Gzip    = "compressed with gzip"
	Office  = "an old or password-protected Office document"
	Parquet = "a Parquet file"
)

// signatures are the first bytes of formats that are mistaken for plain text.
var signatures = []struct{ start, format string }{
	{"PK\x03\x04", Zip},
	{"PK\x05\x06", Zip},
	{"\x1f\x8b", Gzip},
	{"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", Office},
	{"PAR1\x15", Parquet},
	{"{\\rtf", "rich text (RTF)"},
	{"%PDF-", "a PDF document"},
	{"\x89PNG", "a PNG image"},
	{"\xff\xd8\xff", "a JPEG image"},
	{"BZh91AY", "compressed with bzip2"},
	{"\xfd7zXZ\x00", "compressed with xz"},
	{"\x28\xb5\x2f\xfd", "compressed with zstd"},
	{"7z\xbc\xaf\x27\x1c", "a 7-Zip archive"},
	{"Rar!\x1a\x07", "a RAR archive"},
	{"ARROW1\x00", "an Arrow (Feather) file"},
	{"SQLite format 3\x00", "an SQLite database"},
	{"\x89HDF\r\n", "an HDF5 file"},
	{"\x93NUMPY", "a NumPy array"},
	{"version https://git-lfs.", "a Git LFS pointer (git lfs pull fetches its content)"},
}

// Format names the format of a file that starts with head, in words that follow "the file is". It returns "" for plain
// text and for formats that it does not know.
func Format(head []byte) string {
	for _, s := range signatures {
		if bytes.HasPrefix(head, []byte(s.start)) {
			return s.format
		}
	}
	return ""
}
