package main

import (
	"encoding"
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
	modelSize        string
	memories, reads  []string
}

// jobFlagNames are their names. The first three are required.
var jobFlagNames = []string{
	"parameters", "steps", "step-time", "link", "cpu", "micro-batches", "rows", "model-size", "memory", "read-rate",
}

func (f *jobFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.parameters, "parameters", "", "trained parameters of a script's model, as in 82M")
	flags.IntVar(&f.steps, "steps", 0, "optimizer steps of the script on one machine")
	flags.StringSliceVar(&f.stepTimes, "step-time", nil, "time of a step, for all machines or for each, as in 1s,1s,3s")
	flags.StringSliceVar(&f.links, "link", nil, "rate of the slower direction, for all machines or for each (no limit)")
	flags.IntVar(&f.microBatches, "micro-batches", 1, "micro-batches that the script accumulates in a step")
	flags.IntVar(&f.rows, "rows", 1, "rows in a micro-batch, if peers may divide them")
	flags.BoolVar(&f.cpu, "cpu", false, "the script trains on the CPU instead of a GPU")
	flags.StringVar(&f.modelSize, "model-size", "0", "size of the frozen weights as they are loaded, as in 18GB")
	flags.StringSliceVar(&f.memories, "memory", nil, "how much of those the device keeps, for all machines or for each")
	flags.StringSliceVar(&f.reads, "read-rate", nil, "rate of reading the rest, as in 3GB/s for an SSD (default 20GB/s)")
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
	listed, err := f.listed()
	if err != nil {
		return err
	}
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
	var frozen settings.Bytes
	if err := frozen.UnmarshalText([]byte(f.modelSize)); err != nil {
		return job, usage("--model-size: %v", err)
	}
	if frozen == 0 && len(f.memories) > 0 {
		return job, usage("--memory limits the frozen weights: give their size too, as in --model-size 18GB")
	}
	job.Layers = estimate.Layers{Frozen: float64(frozen), Devices: make([]estimate.Device, machines)}
	for i := range job.Machines {
		if job.Machines[i], job.Layers.Devices[i], err = f.machine(i); err != nil {
			return job, err
		}
	}
	return job, nil
}

// machineFlags are the flags that have one value for all machines, or one for each.
var machineFlags = []string{"step-time", "link", "memory", "read-rate"}

// lists returns their values.
func (f *jobFlags) lists() [][]string { return [][]string{f.stepTimes, f.links, f.memories, f.reads} }

// listed returns the number of machines that those flags describe.
func (f *jobFlags) listed() (int, error) {
	lists, first := f.lists(), 0
	for i, list := range lists {
		switch {
		case len(lists[first]) <= 1:
			first = i
		case len(list) > 1 && len(list) != len(lists[first]):
			return 0, usage("--%s has %d values and --%s %d: give one for all machines, or one for each",
				machineFlags[first], len(lists[first]), machineFlags[i], len(list))
		}
	}
	return len(lists[first]), nil
}

func (f *jobFlags) machine(number int) (m estimate.Machine, d estimate.Device, _ error) {
	var step settings.Duration
	var link, read settings.Rate
	var memory settings.Bytes
	for i, value := range []encoding.TextUnmarshaler{&step, &link, &memory, &read} {
		if err := value.UnmarshalText(valueFor(number, f.lists()[i])); err != nil {
			return m, d, usage("--%s: %v", machineFlags[i], err)
		}
	}
	m = estimate.Machine{Step: step.Std().Seconds(), Rate: float64(link)}
	return m, estimate.Device{Memory: float64(memory), ReadRate: float64(read)}, nil
}

// valueFor returns the value of a flag for one machine, or 0 if the flag is not given.
func valueFor(machine int, values []string) []byte {
	if len(values) == 0 {
		return []byte("0")
	}
	return []byte(values[machine%len(values)])
}
