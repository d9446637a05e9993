package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/testnet/repurpose"
	"github.com/starling-ml/starling/train/task"
)

// modelSplit holds the flags of `starling model split`.
type modelSplit struct {
	model
	workers    int
	activation string
	layers     []string
	options    repurpose.Options
	training   repurpose.Training
}

// newModelSplit returns `starling model split`.
func newModelSplit() *cobra.Command {
	var s modelSplit
	cmd := &cobra.Command{
		Use: "split MODEL DIR", Short: "split a dense network among workers that hold its inputs", Args: arguments(2, 2),
		Long: "Assigns the neurons to workers and prunes the weights between them (RePurpose).\n" +
			"DIR receives one part for each worker, for starling model predict-part.\n" +
			"MODEL is a built-in model, or PyTorch's Linear layers in a safetensors file.\n" +
			"To score or fine-tune the latter, or a model of a table, name the data with\n-f or --set.",
		Example: "  starling model split agent.checkpoints parts --workers 4 --fine-tune 4000\n" +
			"  starling model split mlp.safetensors parts --activation relu --crossing 1",
	}
	s.add(cmd)
	flags := cmd.Flags()
	flags.IntVar(&s.workers, "workers", 2, "number of equal workers")
	flags.Float64SliceVar(&s.options.Capacities, "capacities", nil, "`shares` of unequal workers, as 2,1,1")
	flags.Lookup("capacities").DefValue = "" // help would print []
	flags.IntSliceVar(&s.options.Columns, "columns", nil, "how many consecutive input columns each worker holds")
	flags.Float64Var(&s.options.Crossing, "crossing", 0.1, "fraction of the weights between workers to keep")
	flags.Float64Var(&s.options.Local, "local", 1, "fraction of the weights within workers to keep")
	flags.BoolVar(&s.options.InOrder, "in-order", false, "prune without reassigning neurons")
	flags.IntVar(&s.training.Steps, "fine-tune", 0, "`steps` of SGD after pruning")
	flags.IntVar(&s.training.Batch, "batch", repurpose.DefaultBatch, "rows in a step of fine-tuning")
	flags.Float64Var(&s.training.Rate, "lr", repurpose.DefaultRate, "first learning rate of fine-tuning")
	flags.Uint64Var(&s.training.Seed, "seed", 1, "seed of the batches for fine-tuning")
	flags.StringVar(&s.activation, "activation", "", "between Linear layers; only relu is supported")
	flags.StringSliceVar(&s.layers, "layers", nil, "names of the Linear layers, from the inputs on")
	cmd.MarkFlagsMutuallyExclusive("workers", "capacities")
	asJSON := addJSON(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		summary, err := s.run(cmd, args[0], args[1])
		if err != nil {
			return err
		}
		if *asJSON {
			return printJSON(cmd.OutOrStdout(), summary)
		}
		summary.print(cmd.OutOrStdout())
		return nil
	}
	return cmd
}

// maxSplitBatch keeps a typing mistake from exhausting the memory.
const maxSplitBatch = 1 << 14

func (s *modelSplit) run(cmd *cobra.Command, path, dir string) (*splitSummary, error) {
	switch t := s.training; {
	case s.workers < 2 || s.workers > repurpose.MaxWorkers:
		return nil, usage("--workers must be from 2 to %d", repurpose.MaxWorkers)
	case t.Steps < 0 || t.Batch < 1 || t.Batch > maxSplitBatch || !(t.Rate > 0):
		return nil, usage("--fine-tune must be 0 or more, --batch from 1 to %d, and --lr above 0", maxSplitBatch)
	case s.options.Capacities == nil:
		s.options.Capacities = slices.Repeat([]float64{1}, s.workers)
	}
	network, t, err := s.open(cmd.ErrOrStderr(), path)
	if err != nil {
		return nil, err
	}
	summary := &splitSummary{V: 1, Widths: network.Widths}
	encoding := repurpose.RawEncoding(network.Widths[0])
	if t != nil {
		encoding = repurpose.EncodingOf(t)
		for _, text := range t.Warnings() {
			printDataWarning(cmd.ErrOrStderr(), text)
		}
	}
	switch {
	case t != nil && t.Train().Len() > 0:
		summary.task = t
	case s.training.Steps > 0:
		return nil, usage("--fine-tune needs the training data: name them with -f or --set train.task.dataset")
	case !cmd.Flags().Changed("crossing"):
		return nil, usage("pruning lowers the accuracy, which cannot be measured without data: name them with -f, " +
			"or choose --crossing; --crossing 1 keeps the predictions")
	}
	split, err := s.split(cmd.Context(), network, encoding, summary)
	if err != nil {
		return nil, err
	}
	return summary, summary.write(dir, split.Parts())
}

// open returns the network at a path, and its task or nil. The task has no samples if the flags do not locate them.
func (s *modelSplit) open(stderr io.Writer, path string) (n repurpose.Network, t *task.Task, err error) {
	index, err := indexModel(stderr, path)
	if err != nil {
		return n, nil, err
	}
	namesData := len(s.files)+len(s.set) > 0
	if index.Note(checkpoint.TaskNote) != "" {
		if s.layers != nil || s.activation != "" {
			return n, nil, usage("%s is a built-in model, which records its layers: omit --layers and --activation", path)
		}
		makeTask := s.predictor
		if namesData {
			makeTask = s.taskWithData
		}
		t, params, err := readModel(index, path, makeTask)
		if err != nil {
			return n, nil, err
		}
		return repurpose.FromDense(t.Tensors(), params), t, nil
	}
	if n, err = repurpose.FromLinear(index, s.layers); err != nil {
		return n, nil, usage("%s: %w", path, err)
	}
	if s.activation != "relu" {
		return n, nil, usage("%s does not record what lies between its layers, and only ReLU is supported: "+
			"if each layer but the last is followed by a ReLU and nothing else, add --activation relu", path)
	}
	if namesData {
		t, err = s.taskWithData(nil)
	}
	return n, t, err
}

// split prunes and fine-tunes a network, and adds the figures of each stage to a summary.
func (s *modelSplit) split(
	ctx context.Context, n repurpose.Network, e repurpose.Encoding, summary *splitSummary,
) (*repurpose.Split, error) {
	split, err := repurpose.NewSplit(ctx, n, e, s.options)
	if err != nil {
		return nil, exit{exitcode.Usage, err}
	}
	unpruned := *split
	unpruned.Network = n
	if err := cmp.Or(summary.add("unpruned", &unpruned), summary.add("pruned", split)); err != nil {
		return nil, err
	}
	if s.training.Steps == 0 {
		return split, nil
	}
	if err := split.FineTune(ctx, summary.task.Train(), s.training); err != nil {
		return nil, err
	}
	return split, summary.add("fine-tuned", split)
}

// splitSummary is the output of the command.
type splitSummary struct {
	V      int          `json:"v"`
	Widths []int        `json:"widths"`
	Stages []splitStage `json:"stages"`
	Parts  []splitPart  `json:"parts"`

	task *task.Task // nil without samples
}

type splitStage struct {
	Name string `json:"name"`
	repurpose.Traffic
	Accuracy *float64 `json:"accuracy,omitempty"`
	RMSE     *float64 `json:"rmse,omitempty"`
}

type splitPart struct {
	File    string   `json:"file"`
	Columns []string `json:"columns"`
}

func (s *splitSummary) add(name string, split *repurpose.Split) error {
	stage := splitStage{Name: name, Traffic: split.Traffic()}
	if s.task != nil {
		switch score, err := split.Score(s.task.Test()); {
		case err != nil:
			return err
		case s.task.Classes() == nil:
			stage.RMSE = finite(score)
		default:
			stage.Accuracy = &score
		}
	}
	s.Stages = append(s.Stages, stage)
	return nil
}

func (s *splitSummary) write(dir string, parts []*repurpose.Part) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for k, part := range parts {
		name := filepath.Join(dir, fmt.Sprintf("part-%d.safetensors", k))
		if err := writeFile(name, part.Write); err != nil {
			return err
		}
		s.Parts = append(s.Parts, splitPart{name, part.Encoding.Columns})
	}
	return nil
}

func (s *splitSummary) print(w io.Writer) {
	say := linePrinter(w)
	for _, stage := range s.Stages {
		score := "not scored without data (-f)"
		if stage.Accuracy != nil {
			score = fmt.Sprintf("accuracy %.4f", *stage.Accuracy)
		} else if stage.RMSE != nil {
			score = "rmse " + observe.Figure(*stage.RMSE, 4)
		}
		say("%-11s %s; %s and %s cross", stage.Name, score, counted(stage.Weights, "weight"), counted(stage.Values, "value"))
	}
	for _, part := range s.Parts {
		say("wrote       %s: columns %q to %q", part.File, part.Columns[0], part.Columns[len(part.Columns)-1])
	}
	say("next        %s", hint.Command("model", "predict-part", "--help"))
}
