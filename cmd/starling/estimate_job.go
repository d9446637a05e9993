package main

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/estimate"
)

// jobFlags describe a script and its machines, for `starling estimate` without a manifest.
type jobFlags struct {
	parameters       string
	steps            int
	microBatches     int
	stepTimes, links []string
	rows             int
	cpu              bool
}

// jobFlagNames are their names. The first three are required.
var jobFlagNames = []string{"parameters", "steps", "step-time", "link", "cpu", "micro-batches", "rows"}

func (f *jobFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.parameters, "parameters", "", "trained parameters of a script's model, as in 82M")
	flags.IntVar(&f.steps, "steps", 0, "optimizer steps of the script on one machine")
	flags.StringSliceVar(&f.stepTimes, "step-time", nil, "time of a step, for all machines or for each, as in 1s,1s,3s")
	flags.StringSliceVar(&f.links, "link", nil, "rate of the slower direction, for all machines or for each (no limit)")
	flags.IntVar(&f.microBatches, "micro-batches", 1, "micro-batches that the script accumulates in a step")
	flags.IntVar(&f.rows, "rows", 1, "rows in a micro-batch, if peers may divide them")
	flags.BoolVar(&f.cpu, "cpu", false, "the script trains on the CPU instead of a GPU")
}

// run prints the speed-up for several numbers of machines.
func (f *jobFlags) run(cmd *cobra.Command, maxPeers int, asJSON bool) error {
	for _, name := range jobFlagNames[:3] {
		if !cmd.Flags().Changed(name) {
			return usage("--%s is missing: give --parameters, --steps and --step-time, or the FILE of a manifest", name)
		}
	}
	if err := estimate.CheckPeers(maxPeers); err != nil {
		return exit{exitcode.Usage, err}
	}
	var sizes []int
	listed := max(len(f.stepTimes), len(f.links))
	for size := 2; size <= maxPeers && (listed <= 1 || size <= listed); size++ {
		if listed > 1 || size&(size-1) == 0 || size == maxPeers {
			sizes = append(sizes, size)
		}
	}
	job, err := f.job(max(listed, slices.Max(sizes)))
	if err != nil {
		return err
	}
	forecasts, err := job.Forecasts(sizes)
	if err != nil {
		return exit{exitcode.Usage, err}
	}
	if asJSON {
		return printJSON(cmd.OutOrStdout(), map[string]any{"v": estimate.Version, "forecasts": forecasts})
	}
	return job.WriteTable(cmd.OutOrStdout(), forecasts)
}

func (f *jobFlags) job(machines int) (estimate.Job, error) {
	job := estimate.Job{Steps: f.steps, Shared: f.cpu, Machines: make([]estimate.Machine, machines)}
	params, err := strconv.ParseFloat(strings.NewReplacer("K", "e3", "M", "e6", "B", "e9").
		Replace(strings.ToUpper(f.parameters)), 64)
	if err != nil || !(params >= 1 && params <= math.MaxInt32) {
		return job, usage("--parameters %s: give a number from 1 to 2B, as in 82M", f.parameters)
	}
	job.Params = int(params)
	job.MicroBatches = f.microBatches
	job.Rows = f.rows
	if min(len(f.stepTimes), len(f.links)) > 1 && len(f.stepTimes) != len(f.links) {
		return job, usage("--step-time has %d values and --link %d: give one for all machines, or one for each",
			len(f.stepTimes), len(f.links))
	}
	for i := range job.Machines {
		var step settings.Duration
		var rate settings.Rate
		if err := step.UnmarshalText(valueFor(i, f.stepTimes)); err != nil {
			return job, usage("--step-time: %v", err)
		}
		if err := rate.UnmarshalText(valueFor(i, f.links)); err != nil {
			return job, usage("--link: %v", err)
		}
		job.Machines[i] = estimate.Machine{Step: step.Std().Seconds(), Rate: float64(rate)}
	}
	return job, nil
}

// valueFor returns the value of a flag for one machine, or 0 if the flag is not given.
func valueFor(machine int, values []string) []byte {
	if len(values) == 0 {
		return []byte("0")
	}
	return []byte(values[machine%len(values)])
}
