package estimate

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/starling-ml/starling/internal/batches/gradient"
)

// worthwhile is the least factor by which more peers must shorten a job to be recommended.
const worthwhile = 1.1

// alwaysNeighbours is the number of peers up to which the graph of a new run is full, as shared batches need.
const alwaysNeighbours = 16

// WriteTable writes forecasts of the job as text, with advice.
func (j Job) WriteTable(w io.Writer, forecasts []Forecast) error {
	var text strings.Builder
	alone := forecasts[0].Speedup * (forecasts[0].Training + forecasts[0].Ending)
	fmt.Fprintf(&text, "%d steps take %s on the fastest machine alone\n", j.Steps, clock(alone))
	text.WriteString(j.describeReading())
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "peers\tsteps per exchange\ttraining\tending\tspeed-up\tlimit\t")
	best := Forecast{Peers: 1, Speedup: 1}
	for _, f := range forecasts {
		fmt.Fprintf(table, "%d\t%.1f\t%s\t%s\t%.1fx\t", f.Peers, f.Interval, clock(f.Training), clock(f.Ending), f.Speedup)
		fmt.Fprintf(table, "%s\t", f.Limit)
		fmt.Fprintln(table, j.division(f))
		if f.Speedup >= worthwhile*best.Speedup {
			best = f
		}
	}
	if err := table.Flush(); err != nil {
		return err
	}
	switch last := forecasts[len(forecasts)-1]; best.Peers {
	case 1:
		text.WriteString("  more machines do not pay for this job\n")
	case last.Peers:
	default:
		fmt.Fprintf(&text, "  more than %d machines gain less than a tenth\n", best.Peers)
	}
	text.WriteString(j.linkAdvice(slices.MaxFunc([]Forecast{best, forecasts[0]}, byPeers)))
	_, err := io.WriteString(w, text.String())
	return err
}

// division describes how the peers would share each batch, or returns "".
func (j Job) division(f Forecast) string {
	if f.Portion == 0 {
		return ""
	}
	text := fmt.Sprintf("  each takes up to %d of %d micro-batches", f.Portion, j.MicroBatches)
	if f.Rows {
		text = fmt.Sprintf("  each takes up to %d of %d rows", f.Portion, j.layout().Rows)
	}
	if f.Bits < int(gradient.Exact) {
		text += fmt.Sprintf(", in %d bits", f.Bits)
	}
	if f.Peers > alwaysNeighbours {
		text += ", on a full graph"
	}
	return text
}

func byPeers(a, b Forecast) int { return a.Peers - b.Peers }

// linkAdvice says what links without a limit would gain, if that is worthwhile.
func (j Job) linkAdvice(f Forecast) string {
	ideal, err := j.withFreeLinks().Forecasts([]int{f.Peers})
	if err != nil || ideal[0].Speedup < worthwhile*f.Speedup {
		return ""
	}
	return fmt.Sprintf("  faster links would raise the speed-up of %d machines to %.1fx\n", f.Peers, ideal[0].Speedup)
}

// clock formats a time in whole seconds, or in tenths below a minute.
func clock(seconds float64) string {
	if seconds < 60 {
		return fmt.Sprintf("%.1fs", seconds)
	}
	if seconds > 1e7 {
		return fmt.Sprintf("%.0f days", seconds/86400)
	}
	return time.Duration(seconds * float64(time.Second)).Round(time.Second).String()
}
