// Package report turns the output folders of testnets into one page, with plots and a table of all runs. The page also
// says which results are missing.
package report

import (
	"errors"
	"fmt"
	"strings"
)

// Report holds the runs of some folders, grouped and sorted.
type Report struct {
	// Brief makes Files draw only the loss of each network, and no PNG.
	Brief bool

	jobs     []*job
	builds   []*build
	recipes  []string // in order of appearance, which determines their colours
	problems []error  // what could not be read
	notes    []string // see Notes
}

// ErrNothing means that no run could be read.
var ErrNothing = errors.New("no run to report on")

// Read reads the folders of jobs, or their parent folders. It records unreadable runs as Problems, and fails only if no
// run is readable. A job may still be running: Read does not modify its folder.
func Read(paths ...string) (*Report, error) {
	r := &Report{}
	for _, path := range r.find(paths) {
		j, err := openJob(path)
		if err != nil {
			r.problems = append(r.problems, err)
			continue
		}
		r.jobs = append(r.jobs, j)
		r.problems = append(r.problems, j.problems...)
		r.notes = append(r.notes, j.notes...)
	}
	r.gather()
	if len(r.builds) == 0 && len(r.Progress()) == 0 {
		return nil, fmt.Errorf("%w:\n%w", ErrNothing, errors.Join(r.problems...))
	}
	return r, nil
}

// Runs is the number of finished runs in the report.
func (r *Report) Runs() int {
	count := 0
	for _, b := range r.builds {
		for _, g := range b.groups {
			for _, s := range g.series {
				count += len(s.runs)
			}
		}
	}
	return count
}

// Problems lists what could not be read, each with its path and the next step.
func (r *Report) Problems() []string {
	var all []string
	for _, err := range r.problems {
		all = append(all, strings.Split(err.Error(), "\n")...)
	}
	return all
}

// Notes describe what was read, but is incomplete, unused or not reproducible.
func (r *Report) Notes() []string { return r.notes }

// File is one file of a report. Its name has slashes and is relative to the folder of the report.
type File struct {
	Name    string
	Content []byte
}

// Files renders the page, the plots and the table of all runs. The output is deterministic.
func (r *Report) Files() ([]File, error) {
	table := r.csv()
	page, plots, err := r.page()
	if err != nil {
		return nil, err
	}
	return append([]File{{"report.html", page}, {"report.csv", table}}, plots...), nil
}
