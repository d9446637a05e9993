package eventlog

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-ml/starling/internal/logname"
)

// Log is the event log of one peer or of a whole network: its current file and the rotated ones.
type Log struct {
	// Run is the folder of its run, which holds peers/.
	Run   string
	Files []string // oldest first
}

// logPrefix begins the names of event logs: events.jsonl, and events.0001.jsonl after a rotation.
const logPrefix = "events."

// Find returns the logs of a file or of all folders below a folder, sorted by run and path.
func Find(path string) ([]Log, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return []Log{{Run: filepath.Dir(path), Files: []string{path}}}, nil
	}
	byFolder := map[string]*Log{}
	var logs []*Log
	// With the separator a link to the folder is followed.
	err = filepath.WalkDir(path+string(filepath.Separator), func(name string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // a running peer has removed the folder, such as an old checkpoint
		}
		if err != nil || !isLog(d) {
			return err
		}
		folder := filepath.Dir(name)
		if byFolder[folder] == nil {
			byFolder[folder] = &Log{Run: runOf(folder)}
			logs = append(logs, byFolder[folder])
		}
		byFolder[folder].Files = append(byFolder[folder].Files, name)
		return nil
	})
	if err != nil {
		return nil, err
	}
	if len(logs) == 0 {
		return nil, fmt.Errorf("%s holds no event log: no events.jsonl is in it or below it", path)
	}
	var all []Log
	for _, l := range logs {
		slices.SortStableFunc(l.Files, func(a, b string) int { return cmp.Compare(number(a), number(b)) })
		all = append(all, *l)
	}
	slices.SortStableFunc(all, func(a, b Log) int {
		return cmp.Or(strings.Compare(a.Run, b.Run), strings.Compare(a.Files[0], b.Files[0]))
	})
	return all, nil
}

func isLog(d fs.DirEntry) bool {
	return !d.IsDir() && strings.HasPrefix(d.Name(), logPrefix) && strings.HasSuffix(d.Name(), ".jsonl")
}

// runOf is the folder above peers/NAME.
func runOf(folder string) string {
	if above := filepath.Dir(folder); filepath.Base(above) == "peers" {
		return filepath.Dir(above)
	}
	return folder
}

// number returns the position of a rotated file in its log. The current file is the last.
func number(path string) int {
	_, n := logname.Parse(path)
	return cmp.Or(n, math.MaxInt)
}

// Read calls each for every event of the log, from the oldest file to the newest. onTorn is called for each file in
// which lines were skipped.
func (l *Log) Read(each func(Line) error, onTorn func(file string, torn Torn)) error {
	for _, file := range l.Files {
		if err := readFile(file, each, onTorn); err != nil {
			return err
		}
	}
	return nil
}

func readFile(name string, each func(Line) error, onTorn func(file string, torn Torn)) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	torn, err := Scan(file, each)
	if torn.Count > 0 && onTorn != nil && !errors.Is(err, ErrNoLog) {
		onTorn(name, torn)
	}
	if errors.Is(err, ErrNoLog) {
		return fmt.Errorf("%s: %w", name, err)
	}
	return err
}
