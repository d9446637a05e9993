package eventlog

import (
	"bytes"
	"slices"
	"time"
)

// Selected holds the events of one run that match a filter, in time order.
type Selected struct {
	Run   string // its folder
	Lines []Line
}

// Collect reads logs, which are sorted by run, and merges those of each run. It holds the matching events in memory.
// onTorn is called for each file in which lines were skipped.
func Collect(logs []Log, filter *Filter, onTorn func(file string, torn Torn)) ([]Selected, error) {
	var all []Selected
	for i := range logs {
		l := &logs[i]
		if len(all) == 0 || all[len(all)-1].Run != l.Run {
			all = append(all, Selected{Run: l.Run})
		}
		run := &all[len(all)-1]
		latest := map[string]time.Time{} // by peer
		err := l.Read(func(line Line) error {
			// A peer's events keep their order even if its clock was set back between two starts.
			if line.Stamp.After(latest[line.Peer]) {
				latest[line.Peer] = line.Stamp
			}
			line.order = latest[line.Peer]
			if filter.Wants(&line) {
				line.Raw = bytes.Clone(line.Raw)
				run.Lines = append(run.Lines, line)
			}
			return nil
		}, onTorn)
		if err != nil {
			return nil, err
		}
	}
	for i := range all {
		slices.SortStableFunc(all[i].Lines, func(a, b Line) int { return a.order.Compare(b.order) })
	}
	return all, nil
}
