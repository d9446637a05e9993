package observe

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
)

// Print writes the state as text for a terminal.
func (s *State) Print(w io.Writer) error {
	own := Details{StepRate: s.StepRate, Waiting: s.Waiting}
	if at, found := s.find(s.Peer); found && s.Peers[at].StepRate+s.Peers[at].Waiting > 0 { // older agents lack these
		own = s.Peers[at].Details
	}
	var text strings.Builder
	fmt.Fprintf(&text, "run        %s   recipe %s   topology %s\n", s.Run, s.Recipe, s.Topology)
	step := "step"
	if p := s.Progress; p != nil {
		step = "local step"
		fmt.Fprintf(&text, "progress   %s%s\n%s\n", p.Position(), p.Pace(), p.method())
	}
	fmt.Fprintf(&text, "%-10s %s %d%s   %s steps/s, %.0f %% of the time waiting\n",
		s.Status, step, s.Step, s.scores(), Figure(float64(own.StepRate), 3), 100*own.Waiting)
	if s.Scores != nil {
		for _, line := range s.Scores.Lines() {
			fmt.Fprintln(&text, line)
		}
	}
	if s.CheckpointStep > 0 {
		fmt.Fprintf(&text, "checkpoint %s %d\n", step, s.CheckpointStep)
	}
	if s.Warning != "" {
		fmt.Fprintf(&text, "warning    %s\n", s.Warning)
	}
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nPEER\tSTATE\tSTEP\tLOSS\tTIME/STEP\tWAITING\tINFLUENCE\tLINK\tAGE\tSENT\tROUND TRIP")
	links := s.ownLinks()
	for _, p := range MeshRows(s.Peers) {
		name, age, sent, trip := p.Name+"/"+ShortID(p.Peer), "-", "-", "-"
		if p.Self {
			name += " (this agent)"
		}
		if p.Neighbour {
			age, sent, trip = seconds(p.Age), Figure(float64(p.SentBytes)/1e6, 3)+" MB", seconds(p.RTT)
		}
		loss := "-"
		if value, ok := p.Values[LossValue]; ok {
			loss = Figure(float64(value), 4)
		}
		fmt.Fprintf(table, "%s\t%s\t%d\t%s\t%s\t%.0f %%\t%s\t%s\t%s\t%s\t%s\n", name, p.State, p.Step, loss,
			seconds(p.StepTime), 100*p.Waiting, percent(p.Share), cmp.Or(links[p.Peer], "-"), age, sent, trip)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// ownLinks describes this agent's link to each neighbour.
func (s *State) ownLinks() map[string]string {
	links := map[string]string{}
	if at, found := s.find(s.Peer); found {
		for _, link := range s.Peers[at].Links {
			links[link.Peer] = strings.TrimSuffix(link.Role()+", "+link.Path, ", ")
		}
	}
	return links
}

func percent(share Number) string {
	if share == 0 {
		return "-"
	}
	return fmt.Sprintf("%.0f %%", 100*share)
}

// scores formats the training loss, the evaluation results and the training script's figures.
func (s *State) scores() string {
	text := ""
	if !math.IsNaN(float64(s.Loss)) {
		text = "   loss " + Figure(float64(s.Loss), 4)
	}
	for _, metric := range []struct{ key, name string }{{"eval/accuracy", "accuracy"}, {"eval/rmse", "rmse"}} {
		if value, ok := s.Eval[metric.key]; ok {
			text += "   " + metric.name + " " + Figure(float64(value), 4)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Figures)) {
		text += "   " + name + " " + Figure(float64(s.Figures[name]), 4)
	}
	return text
}

// seconds formats a duration, or "-" for 0.
func seconds(n Number) string {
	switch {
	case n == 0:
		return "-"
	case n < 1:
		return Figure(1e3*float64(n), 3) + " ms"
	default:
		return Figure(float64(n), 3) + " s"
	}
}

// Figure formats a number with the given significant digits, and avoids exponents where it can: 47510, not 4.751e+04.
func Figure(x float64, digits int) string {
	text := strconv.FormatFloat(x, 'g', digits, 64)
	if size := math.Abs(x); size < 1e-4 || size >= 1e15 || math.IsNaN(x) {
		return text
	}
	rounded, _ := strconv.ParseFloat(text, 64) // the output of FormatFloat always parses
	return strconv.FormatFloat(rounded, 'f', -1, 64)
}
