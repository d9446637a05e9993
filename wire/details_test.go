package wire

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func drawDetails(t *rapid.T) Details {
	s := Details{StepRate: drawFinite(t)}
	for range rapid.IntRange(0, MaxFigures).Draw(t, "figures") {
		s.Figures = append(s.Figures, Figure{Name: drawText(t, MaxName), Value: drawFinite(t)})
	}
	for range rapid.IntRange(0, 8).Draw(t, "links") {
		s.Links = append(s.Links, Link{
			Peer: rapid.Uint32().Draw(t, "peer"), Path: rapid.Byte().Draw(t, "path"),
			Straggler: rapid.Bool().Draw(t, "straggler"),
			Averaged:  drawFinite(t), Fresh: drawFinite(t), Influence: drawFinite(t),
		})
	}
	for range rapid.IntRange(0, MaxWarnings).Draw(t, "warnings") {
		s.Warnings = append(s.Warnings, rapid.Uint16().Draw(t, "warning"))
	}
	return s
}

func twinDetails(s Details) []any {
	fields := []any{s.StepRate, uint16(len(s.Figures))}
	for _, f := range s.Figures {
		fields = append(fields, f.Name, f.Value)
	}
	fields = append(fields, uint16(len(s.Links)))
	for _, l := range s.Links {
		fields = append(fields, l.Peer, l.Path, l.Straggler, l.Averaged, l.Fresh, l.Influence)
	}
	fields = append(fields, uint16(len(s.Warnings)))
	for _, number := range s.Warnings {
		fields = append(fields, number)
	}
	return fields
}

func TestLargestDetailsFit(t *testing.T) {
	t.Parallel()
	largest := Details{
		Figures: slices.Repeat([]Figure{{Name: strings.Repeat("n", MaxName)}}, MaxFigures),
		Links:   make([]Link, MaxLinks), Warnings: make([]uint16, MaxWarnings),
	}
	encoded, err := Format{}.Append(nil, largest)
	if err == nil {
		_, err = Format{}.Decode(encoded)
	}
	if err != nil {
		t.Fatal(err)
	}
}
