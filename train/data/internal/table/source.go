package table

import (
	"archive/zip"
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"github.com/starling-ml/starling/internal/charset"
)

// Limits on data files, so that a wrong or hostile file causes an error instead of exhausting memory.
const (
	MaxBytes   = 4 << 30 // after decompression
	MaxRows    = 50_000_000
	MaxColumns = 1 << 20
	MaxCells   = 1 << 29 // in the columns that are read
	maxRecord  = 64 << 20
)

var errTooLong = fmt.Errorf("larger than the limit of %d GiB after decompression: use a part of it", MaxBytes>>30)

// Limit returns a reader that fails after MaxBytes, and when the context ends.
func Limit(ctx context.Context, r io.Reader) io.Reader { return &limited{r, MaxBytes, ctx.Err} }

type limited struct {
	r     io.Reader
	left  int64
	ended func() error
}

func (l *limited) Read(p []byte) (int, error) {
	if err := l.ended(); err != nil {
		return 0, err
	}
	n, err := l.r.Read(p)
	if l.left -= int64(n); l.left < 0 {
		return 0, errTooLong
	}
	return n, err
}

// open returns the bytes of a file. It keeps those of a pipe in memory, because they are read more than once.
func open(ctx context.Context, name string) (content *io.SectionReader, done func(), err error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, nil, err
	}
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
		return io.NewSectionReader(f, 0, info.Size()), func() { _ = f.Close() }, nil
	}
	defer f.Close()
	all, err := io.ReadAll(Limit(ctx, f))
	return io.NewSectionReader(bytes.NewReader(all), 0, int64(len(all))), func() {}, err
}

// unpack returns the content of a gzip file or a zip archive, whatever its name, and that of any other file unchanged.
func unpack(content *io.SectionReader) (io.Reader, error) {
	plain := bufio.NewReaderSize(io.NewSectionReader(content, 0, content.Size()), bufferSize)
	head, _ := plain.Peek(signatureSize) // the next Read repeats the error
	switch charset.Format(head) {
	case charset.Gzip:
		z, err := gzip.NewReader(plain)
		if err != nil {
			return nil, damaged(err)
		}
		return unpacked{z}, nil
	case charset.Zip:
		return unzip(content)
	}
	if content.Size() > MaxBytes {
		return nil, errTooLong
	}
	return plain, nil
}

// unpacked explains the errors of a decompressor.
type unpacked struct{ io.Reader }

func (u unpacked) Read(p []byte) (int, error) {
	n, err := u.Reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = damaged(err)
	}
	return n, err
}

func damaged(err error) error {
	return fmt.Errorf("decompress: %s: the archive is incomplete or damaged: copy it again", err.Error())
}

const saveAsCSV = "save the sheet as CSV (UTF-8)"

// documents maps a member that identifies a zip archive as a document to the kind of document.
var documents = map[string]string{
	"xl/workbook.xml":    "an Excel workbook",
	"xl/workbook.bin":    "an Excel workbook",
	"content.xml":        "an OpenDocument file",
	"Index/Document.iwa": "a Numbers document",
	"word/document.xml":  "a Word document",
}

// unzip opens the only file of a zip archive.
func unzip(content *io.SectionReader) (io.Reader, error) {
	archive, err := zip.NewReader(content, content.Size())
	if err != nil && !errors.Is(err, zip.ErrInsecurePath) { // no member is written to disk
		return nil, damaged(err)
	}
	var only *zip.File
	var names []string
	for _, f := range archive.File {
		if kind := documents[f.Name]; kind != "" {
			return nil, fmt.Errorf("the file is %s: %s", kind, saveAsCSV)
		}
		// The Finder adds hidden files.
		if !f.FileInfo().IsDir() && !strings.HasPrefix(path.Base(f.Name), ".") {
			only, names = f, append(names, f.Name)
		}
	}
	const encrypted = 1
	switch {
	case len(names) == 0:
		return nil, errors.New("the zip archive holds no file")
	case len(names) > 1:
		return nil, fmt.Errorf("the zip archive holds %d files, %s: unzip it and name one", len(names), QuoteSome(names))
	case only.Flags&encrypted != 0:
		return nil, errors.New("the zip archive has a password: unzip it")
	case only.UncompressedSize64 > MaxBytes:
		return nil, errTooLong
	}
	member, err := only.Open()
	if err != nil {
		return nil, fmt.Errorf("open %s in the zip archive: %w: unzip it", quote(only.Name), err)
	}
	return unpacked{member}, nil
}

// signatureSize is the number of bytes that identify a format.
const signatureSize = 512

// binary returns an error if head starts a known format that is not text.
func binary(head []byte) error {
	const tarMagic = 257
	switch format := charset.Format(head); {
	case format == charset.Office:
		return errors.New("the file is an old or password-protected Excel workbook: " + saveAsCSV)
	case format == charset.Parquet:
		return errors.New("the file is Parquet: convert it to CSV, as with " + pandas("read_parquet(FILE)"))
	case format == charset.Zip || format == charset.Gzip:
		return fmt.Errorf("the content of the archive is %s: unpack it", format)
	case format != "":
		return fmt.Errorf("the file is %s: a table must be CSV or TSV, optionally in gzip or zip", format)
	case len(head) > tarMagic && bytes.HasPrefix(head[tarMagic:], []byte("ustar")):
		return errors.New("the file is a tar archive: unpack it")
	}
	return nil
}

// foreign returns an error if a text that has no header starts like another text format.
func foreign(head []byte) error {
	start := bytes.Join(bytes.Fields(head[:min(len(head), signatureSize)]), nil)
	first, _, _ := bytes.Cut(bytes.TrimSpace(head), []byte("\n"))
	has := func(prefix string) bool { return bytes.HasPrefix(start, []byte(prefix)) }
	switch {
	case has(`{"`) && bytes.HasSuffix(bytes.TrimSpace(first), []byte(`}`)):
		return errors.New("the file is JSON Lines: convert it to CSV, as with " + pandas("read_json(FILE, lines=True)"))
	case has(`{"`) || has(`[{`) || has(`[[`):
		return errors.New("the file is JSON: convert it to CSV, as with " + pandas("read_json(FILE)"))
	case has("<"):
		return errors.New("the file is HTML or XML: open it in a spreadsheet and " + saveAsCSV)
	case bytes.Contains(bytes.ToLower(head), []byte("\n@attribute")):
		return errors.New("the file is ARFF: replace the lines up to @data with a line that names the columns")
	case bytes.IndexByte(head, 0) >= 0:
		return errors.New("the file has " + charset.ZeroBytes)
	}
	return nil
}

func pandas(read string) string { return "pandas." + read + `.to_csv("table.csv", index=False)` }
