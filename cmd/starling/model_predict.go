package main

import (
	"bufio"
	"fmt"
	"io"
	"iter"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/internal/spreadsheet"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/train/data"
	"github.com/starling-ml/starling/train/task"
)

// newModelPredict returns `starling model predict`.
func newModelPredict() *cobra.Command {
	var m model
	var excel bool
	cmd := &cobra.Command{
		Use: "predict MODEL CSV", Short: "predict a class or value for each row of a CSV file", Args: arguments(2, 2),
		Long: modelLong + "\nThe CSV file has a header with the columns that the model was trained on, in\nany order. " +
			"The output has one row for each of its rows.",
		Example: "  starling model predict agent.checkpoints new.csv > predictions.csv",
	}
	m.add(cmd)
	format := addFormat(cmd)
	cmd.Flags().BoolVar(&excel, "spreadsheet", false, "write for a spreadsheet, where 007 and 1-2 must stay text")
	asJSON := addJSON(cmd)
	cmd.MarkFlagsMutuallyExclusive("json", "spreadsheet")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		t, params, err := openModel(cmd.ErrOrStderr(), args[0], m.predictor)
		if err != nil {
			return err
		}
		in, err := t.Inputs(cmd.Context(), args[1], *format)
		if err != nil {
			return exit{exitcode.Usage, err}
		}
		for _, text := range in.Warnings {
			printDataWarning(cmd.ErrOrStderr(), text)
		}
		predictions, err := t.Predict(params, in.Rows)
		if err != nil {
			return err
		}
		isBlank := func(row data.EmptyRow) bool { return row.Blank }
		if i := slices.IndexFunc(in.Empty, isBlank); i >= 0 && !excel {
			printDataWarning(cmd.ErrOrStderr(), fmt.Sprintf("%s:%d: a blank line is not a row and gets no output row; "+
				"--spreadsheet gives it one", filepath.Base(args[1]), in.Empty[i].Line))
			in.Empty = slices.DeleteFunc(in.Empty, isBlank)
		}
		rows := outputRows(in, predictions)
		if *asJSON {
			return printJSON(cmd.OutOrStdout(), jsonPredictions(t, rows))
		}
		outputs := data.Schema{Label: t.Spec.Label, Classes: t.Classes()}
		if excel {
			return writePredictions(cmd.OutOrStdout(), outputs, rows, forSpreadsheet(in))
		}
		return writePredictions(cmd.OutOrStdout(), outputs, rows, spreadsheet.Style{})
	}
	return cmd
}

// addFormat adds the flags that decide what a table leaves ambiguous.
func addFormat(cmd *cobra.Command) *data.Format {
	format := &data.Format{Flags: true}
	flags := cmd.Flags()
	flags.StringVar(&format.Decimal, "decimal", "", "decimal mark if the file is ambiguous: point or comma")
	flags.StringVar(&format.Encoding, "encoding", "", "code page if the file is not Unicode, as windows-1250")
	flags.StringVar(&format.Quote, "quote", "", "quoting of cells: double, backslash, single or none")
	return format
}

// printDataWarning prints a warning about a table.
func printDataWarning(w io.Writer, text string) { fmt.Fprintln(w, "warning:", text) }

// outputRow is the result for one row of the input.
type outputRow struct {
	*task.Prediction // nil for an empty row

	line int32
}

// outputRows returns the predictions and the empty rows in the order of the file.
func outputRows(in *data.Inputs, predictions []task.Prediction) iter.Seq[outputRow] {
	return func(yield func(outputRow) bool) {
		empty := in.Empty
		for i, line := range in.Lines {
			for ; len(empty) > 0 && empty[0].Line < line; empty = empty[1:] {
				if !yield(outputRow{line: empty[0].Line}) {
					return
				}
			}
			if !yield(outputRow{Prediction: &predictions[i], line: line}) {
				return
			}
		}
	}
}

// jsonPrediction is the output of --json for one row.
type jsonPrediction struct {
	Class       string   `json:"class,omitempty"`
	Probability *float64 `json:"probability,omitempty"`
	Value       *float64 `json:"value,omitempty"`
	Line        int32    `json:"line"`
}

func jsonPredictions(t *task.Task, rows iter.Seq[outputRow]) any {
	out := struct {
		V           int              `json:"v"`
		Predictions []jsonPrediction `json:"predictions"`
	}{V: 1, Predictions: []jsonPrediction{}}
	for row := range rows {
		a := jsonPrediction{Line: row.line}
		switch {
		case row.Prediction == nil:
		case t.Classes() == nil:
			a.Value = finite(row.Value)
		default:
			a.Class, a.Probability = row.Class, finite(row.Probability)
		}
		out.Predictions = append(out.Predictions, a)
	}
	return out
}

// forSpreadsheet returns the style that the spreadsheet which saved the input can open.
func forSpreadsheet(in *data.Inputs) spreadsheet.Style {
	return spreadsheet.Style{
		Literal: true, DecimalComma: in.DecimalComma,
		Semicolons: in.Separator == ';' || in.DecimalComma && in.Separator != ',',
	}
}

// writePredictions writes CSV, with empty cells for an empty row.
func writePredictions(w io.Writer, outputs data.Schema, rows iter.Seq[outputRow], style spreadsheet.Style) error {
	out := bufio.NewWriter(w) // Flush returns the first error
	header := []string{"class", "probability"}
	if outputs.Classes == nil {
		header = []string{style.Text(outputs.Label)}
	}
	fmt.Fprint(out, style.Start(), style.Join(header...))
	for row := range rows {
		cells := make([]string, len(header))
		switch {
		case row.Prediction == nil:
		case outputs.Classes == nil:
			cells[0] = style.Number(observe.Figure(row.Value, 7))
		default:
			cells[0], cells[1] = style.Text(row.Class), style.Number(strconv.FormatFloat(row.Probability, 'f', 4, 64))
		}
		fmt.Fprint(out, style.Join(cells...))
	}
	return out.Flush()
}
