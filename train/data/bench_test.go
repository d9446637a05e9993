package data_test

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/starling-ml/starling/train/data"
)

// numbersTable returns a table of 30 columns of numbers with two decimals.
func numbersTable(rows int) []byte {
	r := rand.New(rand.NewPCG(1, 0))
	var text []byte
	for k := range 29 {
		text = fmt.Appendf(text, "x%d,", k)
	}
	text = append(text, "y\n"...)
	for range rows {
		for range 30 {
			text = append(strconv.AppendFloat(text, float64(r.IntN(100_000))/100, 'f', 2, 64), ',')
		}
		text[len(text)-1] = '\n'
	}
	return text
}

// cost returns the seconds and the bytes that a function takes.
func cost(f func()) (seconds, allocated float64) {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	start := time.Now()
	f()
	seconds = time.Since(start).Seconds()
	runtime.ReadMemStats(&after)
	return seconds, float64(after.TotalAlloc - before.TotalAlloc)
}

// BenchmarkTableGrowth reports the cost of 1,000,000 rows as a multiple of that of 100,000; 10 is linear. It also
// compares the time with that of encoding/csv and strconv.ParseFloat, which infer, check and store nothing.
func BenchmarkTableGrowth(b *testing.B) {
	small, large := numbersTable(100_000), numbersTable(1_000_000)
	load := func(path string) (seconds, allocated float64) {
		return cost(func() {
			if _, err := data.CSV(b.Context(), path, data.Table{Label: "y", Regression: true, Fraction: 0.2}); err != nil {
				b.Fatal(err)
			}
		})
	}
	smallFile, largeFile := file(b, "small.csv", small), file(b, "large.csv", large)
	for b.Loop() {
		smallTime, smallBytes := load(smallFile)
		largeTime, largeBytes := load(largeFile)
		baseline, _ := cost(func() {
			r := csv.NewReader(bytes.NewReader(large))
			r.ReuseRecord = true
			for record, err := r.Read(); err == nil; record, err = r.Read() {
				for _, cell := range record {
					_, _ = strconv.ParseFloat(cell, 64)
				}
			}
		})
		b.ReportMetric(largeTime/smallTime, "time-growth")
		b.ReportMetric(largeBytes/smallBytes, "memory-growth")
		b.ReportMetric(largeTime/baseline, "x-stdlib")
		b.ReportMetric(largeTime, "s/Mrows")
		b.ReportMetric(largeBytes/1e6, "MB/Mrows")
	}
}
