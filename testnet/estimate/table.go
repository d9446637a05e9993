package estimate

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
)

// WriteJSON writes the report as one object on one line.
func (r *Report) WriteJSON(w io.Writer) error {
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	return encoder.Encode(r)
}

// WriteTable writes the report as text.
func (r *Report) WriteTable(w io.Writer) error {
	var text strings.Builder
	for i := range r.Runs {
		if i > 0 {
			text.WriteString("\n")
		}
		if err := r.Runs[i].write(&text); err != nil {
			return err
		}
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// title names the run and its messages.
func (g *Growth) title() string {
	name := g.Recipe
	for _, key := range slices.Sorted(maps.Keys(g.Sweep)) {
		name += " " + key + "=" + g.Sweep[key]
	}
	if g.Refused != "" {
		return name
	}
	own := g.Rows[g.own]
	links := "uplinks without a limit"
	if own.Rate > 0 {
		links = "uplinks of " + Bits(own.Rate)
	}
	if own.DownRate > 0 {
		links += ", downlinks of " + Bits(own.DownRate)
	}
	return fmt.Sprintf("%s on %s: %.0f bytes a message, %s, latency %s", name, g.Topology, own.MessageSize, links,
		Seconds(own.Latency))
}

func (g *Growth) write(text *strings.Builder) error {
	text.WriteString(g.title() + "\n")
	if g.Refused != "" {
		text.WriteString("  " + g.Refused + "\n")
		return nil
	}
	table := tabwriter.NewWriter(text, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, strings.Join([]string{
		"peers", "degree", "round", "train", "wait", "links", "sending", "blocks/s each", "in all", "gradients/s", "",
	}, "\t"))
	for _, f := range g.Rows {
		fmt.Fprintf(table, "%d\t%.3g\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t\n", f.Peers, f.Degree, Seconds(f.Round),
			f.part(f.Compute), f.part(f.Waiting), f.part(f.Communication), Seconds(f.Sending),
			number(f.PeerBlocks), number(f.Blocks), number(f.Gradients))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	for _, words := range g.Words {
		text.WriteString("  " + words + "\n")
	}
	for _, o := range g.Omitted {
		first, _, _ := strings.Cut(o.Why, "\n")
		fmt.Fprintf(text, "  %d peers are left out: %s\n", o.Peers, first)
	}
	return nil
}

// part formats a time as a percentage of the round.
func (f Figures) part(of float64) string { return fmt.Sprintf("%.0f %%", 100*of/f.Round) }

// number formats v with at least three digits and no exponent.
func number(v float64) string {
	if v >= 100 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g", v)
}

// WriteJSON writes the ranking as one object on one line.
func (r *Ranking) WriteJSON(w io.Writer) error {
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	return encoder.Encode(r)
}

// WriteTable writes the ranking as text.
func (r *Ranking) WriteTable(w io.Writer) error {
	var text strings.Builder
	width := 0
	for _, c := range r.Graphs {
		width = max(width, len(c.Graph))
	}
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(table, "%-*s\tdegree\tspectral gap\tround\tthroughput\tgap x throughput\t\n", width, "graph")
	for _, c := range r.Graphs {
		fmt.Fprintf(table, "%-*s\t%d\t%.3f\t%s\t%.3f\t%.4f\t\n", width, c.Graph, c.Degree, c.Gap, Seconds(c.Round),
			c.Throughput, c.Score)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "%s%s\n%s\n", text.String(), r.Words, r.Graphs[0].Command)
	return err
}
