package main

import (
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/topology"
)

// newTopologyShow returns `starling topology show`.
func newTopologyShow() *cobra.Command {
	var s source
	var format, output string
	cmd := &cobra.Command{
		Use: "show FILE|KIND", Short: "draw a topology as text or SVG, or convert it", Args: arguments(1, 1),
		Example: "  starling topology show ring -n 8\n" +
			"  starling topology show mesh.edges --format svg -o mesh.svg",
		ValidArgsFunction: completeKinds,
	}
	s.add(cmd)
	s.addFile(cmd)
	formats := append([]string{"text", "svg"}, topology.Formats()...)
	cmd.Flags().StringVar(&format, "format", "text", "one of "+strings.Join(formats, ", "))
	completeFlag(cmd, "format", formats)
	cmd.Flags().StringVarP(&output, "output", "o", "", "file to write instead of standard output")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !slices.Contains(formats, format) {
			return notOneOf(format, formats)
		}
		read, draw := s.unweighted, drawings[format]
		if draw == nil { // files keep the weights
			read, draw = s.graph, func(g *topology.Graph, w io.Writer) error { return topology.Write(g, format, w) }
		}
		g, err := read(cmd, args[0])
		if err != nil {
			return err
		}
		return writeTo(cmd, output, func(w io.Writer) error { return draw(g, w) })
	}
	return cmd
}

var drawings = map[string]func(*topology.Graph, io.Writer) error{
	"text": topology.DrawText,
	"svg":  topology.DrawSVG,
}
