package data

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-ml/starling/internal/charset"
)

// idxWhite is the grey level that is scaled to 1.
const idxWhite = 255

// IDX reads the four files of a folder in the format of MNIST, compressed or not: train-images,
// train-labels, t10k-images and t10k-labels, each with the ending -idx3-ubyte or -idx1-ubyte. The t10k
// files are the held-out part. classes names the labels 0, 1, ...; nil: by their numbers.
//
// Each file may be inside a folder of its own name, and all four may be in a subfolder such as MNIST/raw.
func IDX(ctx context.Context, name, folder string, classes []string) (Split, error) {
	folder, err := idxFolder(name, folder)
	if err != nil {
		return Split{}, err
	}
	train, err := readPair(ctx, folder, "train")
	if err != nil {
		return Split{}, err
	}
	test, err := readPair(ctx, folder, "t10k")
	if err != nil {
		return Split{}, err
	}
	if train.width() != test.width() {
		return Split{}, fmt.Errorf("%s: train images have %d pixels, t10k images %d",
			folder, train.width(), test.width())
	}
	if classes == nil {
		classes = numbers(int(max(slices.Max(train.labels), slices.Max(test.labels))) + 1)
	}
	for _, p := range []pair{train, test} {
		if largest := int(slices.Max(p.labels)); largest >= len(classes) {
			return Split{}, fmt.Errorf("%s: label %d, but there are %d classes", folder, largest, len(classes))
		}
	}
	return Split{
		Train: All(newImages(name, classes, train.pixels, train.labels, idxWhite)),
		Test:  All(newImages(name, classes, test.pixels, test.labels, idxWhite)),
	}, nil
}

// pair is a file of images and its file of labels.
type pair struct{ pixels, labels []byte }

func (p pair) width() int { return len(p.pixels) / len(p.labels) }

// readPair reads the images and labels of one part.
func readPair(ctx context.Context, folder, part string) (pair, error) {
	images, err := openIDX(ctx, folder, part+"-images", "idx3-ubyte")
	if err != nil {
		return pair{}, err
	}
	labels, err := openIDX(ctx, folder, part+"-labels", "idx1-ubyte")
	if err != nil {
		return pair{}, err
	}
	if len(labels.dims) != 1 {
		return pair{}, fmt.Errorf("%s: labels with %d dimensions, want 1", folder, len(labels.dims))
	}
	if images.dims[0] != labels.dims[0] {
		return pair{}, fmt.Errorf("%s: %d %s images, but %d labels", folder, images.dims[0], part, labels.dims[0])
	}
	return pair{images.values, labels.values}, nil
}

// idxFolder returns the folder that holds the files of the data set name: root, or one of root/X and root/X/raw.
func idxFolder(name, root string) (string, error) {
	holds := func(folder string) bool { return findIDX(folder, "train-images", "idx3-ubyte", true) != "" }
	if info, err := os.Stat(root); err == nil && !info.IsDir() {
		return "", fmt.Errorf("%s is a file: set path to a folder with MNIST's four files, unpacked from any archive", root)
	}
	if holds(root) {
		return root, nil
	}
	letters := strings.NewReplacer("-", "", "_", "").Replace
	entries, _ := os.ReadDir(root) // openIDX reports that the files are missing
	var found []string
	for _, e := range entries {
		// MNIST and Fashion-MNIST have the same file names, so only the folder tells them apart.
		if name != "idx" && e.Name() != "raw" && !strings.EqualFold(letters(e.Name()), letters(name)) {
			continue
		}
		for _, folder := range []string{filepath.Join(root, e.Name()), filepath.Join(root, e.Name(), "raw")} {
			if holds(folder) {
				found = append(found, folder)
				break
			}
		}
	}
	if len(found) > 1 {
		return "", fmt.Errorf("%s holds several data sets: set path to one of %s", root, strings.Join(found, ", "))
	}
	return append(found, root)[0], nil
}

// findIDX returns the path of a file under any of its usual names and in any letter case, or "". If nested is set, it
// also looks in folders that have such a name, which some archivers create.
func findIDX(folder, stem, format string, nested bool) string {
	entries, _ := os.ReadDir(folder) // an unreadable folder holds nothing
	var folders []string
	for _, name := range []string{
		stem + "-" + format + ".gz", stem + "-" + format, stem + "." + format, stem + "." + format + ".gz",
	} {
		for _, e := range entries {
			if !strings.EqualFold(e.Name(), name) {
				continue
			}
			path := filepath.Join(folder, e.Name())
			switch info, err := os.Stat(path); { // follows symbolic links
			case errors.Is(err, fs.ErrNotExist):
			case err != nil || !info.IsDir():
				return path
			case nested:
				folders = append(folders, path)
			}
		}
	}
	for _, inner := range folders {
		if path := findIDX(inner, stem, format, false); path != "" {
			return path
		}
	}
	return ""
}

// openIDX reads one file of a folder.
func openIDX(ctx context.Context, folder, stem, format string) (idx, error) {
	path := findIDX(folder, stem, format, true)
	if path == "" {
		if _, err := os.ReadDir(folder); errors.Is(err, fs.ErrPermission) {
			return idx{}, fmt.Errorf("read images: %w", err)
		}
		return idx{}, fmt.Errorf("%s: no file %s-%s, with or without .gz (%w): "+
			"set path to a folder with MNIST's four files", folder, stem, format, fs.ErrNotExist)
	}
	f, err := open(ctx, path)
	if err != nil {
		return idx{}, fmt.Errorf("read images: %w", err)
	}
	defer f.Close()
	file, err := readIDX(f)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return idx{}, fmt.Errorf("%s: %w: the file is truncated; download or copy it again", path, err)
	}
	if err != nil {
		return idx{}, fmt.Errorf("%s: %w", path, err)
	}
	return file, nil
}

// idx is the content of one file: an array of bytes.
type idx struct {
	dims   []int
	values []byte
}

// readIDX reads two zero bytes, the type (8: bytes), the number of dimensions, the dimensions as
// big-endian 32-bit numbers, and the values.
func readIDX(r io.Reader) (idx, error) {
	r, err := inflate(r)
	if err != nil {
		return idx{}, err
	}
	buffered := bufio.NewReader(r)
	head, _ := buffered.Peek(64) // the next read repeats the error
	if format := charset.Format(head); format != "" {
		return idx{}, fmt.Errorf("the file is %s: replace it with the IDX file itself", format)
	}
	r = buffered
	var magic [4]byte
	if _, err := io.ReadFull(r, magic[:]); err != nil {
		return idx{}, fmt.Errorf("too short for an IDX file: %w", err)
	}
	if magic[0] != 0 || magic[1] != 0 || magic[2] != 8 || magic[3] < 1 || magic[3] > 4 {
		return idx{}, fmt.Errorf("starts with %x: not an IDX file of bytes with 1 to 4 dimensions; "+
			"a failed download may have saved a web page", magic)
	}
	file := idx{dims: make([]int, magic[3])}
	total := int64(1)
	for i := range file.dims {
		var n uint32
		if err := binary.Read(r, binary.BigEndian, &n); err != nil {
			return idx{}, fmt.Errorf("dimension %d: %w", i+1, err)
		}
		file.dims[i] = int(n)
		if n == 0 || int64(n) > maxCells/total {
			return idx{}, fmt.Errorf("dimensions %v: must be above 0 and hold at most %d values",
				file.dims[:i+1], maxCells)
		}
		total *= int64(n)
	}
	if rows := int64(file.dims[0]); total/rows > maxFeatures {
		return idx{}, fmt.Errorf("dimensions %v: at most %d values a sample", file.dims, maxFeatures)
	}
	file.values, err = readExactly(r, total)
	return file, err
}

// readExactly reads total bytes and expects the input to end there. It allocates memory as bytes arrive, not for the
// size that a header claims.
func readExactly(r io.Reader, total int64) ([]byte, error) {
	values, err := io.ReadAll(io.LimitReader(r, total+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("after %d of %d values: %w", len(values), total, err)
	case int64(len(values)) < total:
		return nil, fmt.Errorf("truncated: %d of %d values; download or copy the file again", len(values), total)
	case int64(len(values)) > total:
		return nil, fmt.Errorf("more than the %d values of its dimensions", total)
	}
	return slices.Clip(values), nil
}
