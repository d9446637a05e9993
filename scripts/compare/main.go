// Command compare updates the recipe comparison in docs/lab/RECIPE-BENCHMARKS.md, and its plot, from the
// summaries that scripts/compare.sh collects in a folder. Run it in the repository's root:
//
//	go run ./scripts/compare FOLDER
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/starling-ml/starling/testnet"
)

// pageName is the path of the page below the directory docs.
const pageName = "lab/RECIPE-BENCHMARKS.md"

// marked matches a generated table with its markers. The first marker names the summary file and the table.
var marked = regexp.MustCompile(`(<!-- compare: (\w+) (\w+) -->\n)(?:\|.*\n|\n)*<!-- end -->`)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: compare FOLDER, which scripts/compare.sh fills")
		os.Exit(2)
	}
	if err := compare(os.Args[1], "docs"); err != nil {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

// compare replaces the marked tables of the page in the directory docs. Invalid input leaves the page unchanged.
func compare(folder, docs string) error {
	path := filepath.Join(docs, pageName)
	content, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("%w; run this in the repository's root", err)
	}
	page := string(content)
	tables := marked.FindAllStringSubmatch(page, -1)
	if len(tables) == 0 || len(tables) != strings.Count(page, "<!-- compare:") {
		return fmt.Errorf("%s: put each table between <!-- compare: FILE TABLE --> and <!-- end -->", path)
	}
	grids := map[string]grid{}
	for _, m := range tables {
		marker, file, name := m[1], m[2], m[3]
		if grids[file], err = readGrid(filepath.Join(folder, file+".json")); err != nil {
			return err
		}
		table, err := grids[file].render(name)
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		page = strings.Replace(page, m[0], marker+"\n"+table+"\n<!-- end -->", 1)
	}
	if err := grids["speedup"].plotSpeedup(filepath.Join(docs, "plots", "speedup.svg")); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(page), 0o644)
}

func readGrid(path string) (grid, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return grid{}, err
	}
	var s testnet.Summary
	if err := json.Unmarshal(text, &s); err != nil {
		return grid{}, fmt.Errorf("%s: %w; expected the output of `starling testnet run --json`", path, err)
	}
	if s.Partial || len(s.Runs) == 0 {
		return grid{}, fmt.Errorf("%s: the runs are incomplete: continue them with --resume", path)
	}
	return newGrid(s.Runs), nil
}
