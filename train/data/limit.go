package data

import (
	"bufio"
	"compress/gzip"
	"context"
	"fmt"
	"io"

	"github.com/starling-ml/starling/internal/charset"
	"github.com/starling-ml/starling/train/data/internal/table"
)

// Images have the limits of tables.
const (
	maxFeatures = table.MaxColumns
	maxCells    = table.MaxCells
)

// inflate returns r, decompressed if it starts like a gzip file, whatever its name.
func inflate(r io.Reader) (io.Reader, error) {
	b := bufio.NewReader(r)
	magic, _ := b.Peek(2) // a shorter file is not compressed; the next read repeats any error
	if charset.Format(magic) != charset.Gzip {
		return b, nil
	}
	z, err := gzip.NewReader(b)
	if err != nil {
		return nil, fmt.Errorf("decompress: %w", err)
	}
	return table.Limit(context.Background(), z), nil
}
