package estimate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-ml/starling/internal/batches/stepcost"
)

// defaultReadRate is the bytes per second that a GPU reads from the pinned memory of its host, over PCIe 4.
const defaultReadRate = 20e9

// Layers describes a model of which some machines read frozen layers in each pass. It is zero if none does.
type Layers struct {
	Frozen  float64  // bytes of the weights that the script does not train
	Devices []Device // by machine
}

// Device is the memory of one machine.
type Device struct {
	Memory   float64 // bytes of frozen weights that it keeps; 0: all
	ReadRate float64 // bytes per second at which it reads the others; 0: 20e9, as over PCIe 4
}

func (l Layers) device(machine int) (d Device) {
	if machine < len(l.Devices) {
		d = l.Devices[machine]
	}
	return d
}

// reading returns the seconds of a whole step in which a machine reads layers.
func (j Job) reading(machine int) float64 {
	const passes = 2 // forward and backward
	d := j.Layers.device(machine)
	absent := max(j.Layers.Frozen-cmp.Or(d.Memory, j.Layers.Frozen), 0)
	return passes * float64(max(j.MicroBatches, 1)) * absent / cmp.Or(d.ReadRate, defaultReadRate)
}

// stepWithReading returns the seconds of a machine's step. It reads while it computes, and the forward pass has a third
// of the computation for half of the reading.
func (j Job) stepWithReading(machine int) float64 {
	step, half := j.Machines[machine].Step, j.reading(machine)/2
	if half <= step/3 {
		return step
	}
	return half + max(half, 2*step/3)
}

// sorted returns the job with the fastest machine first. The times of the steps then include reading.
func (j Job) sorted() Job {
	order := stepcost.Rows(nil, 0, len(j.Machines))
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(j.stepWithReading(a), j.stepWithReading(b)) })
	sorted := j
	sorted.Machines = nil
	sorted.Layers.Devices = nil
	for _, i := range order {
		sorted.Machines = append(sorted.Machines, Machine{Step: j.stepWithReading(i), Rate: j.Machines[i].Rate})
		sorted.Layers.Devices = append(sorted.Layers.Devices, j.Layers.device(i))
	}
	return sorted
}

// describeReading returns a line for each kind of machine that reads layers.
func (j Job) describeReading() string {
	var lines []string
	for i := range j.Machines {
		line := fmt.Sprintf("  with %.3g of %.3g GB on its device, a machine reads for %s of a step that takes %s\n",
			j.Layers.device(i).Memory/1e9, j.Layers.Frozen/1e9, clock(j.reading(i)), clock(j.stepWithReading(i)))
		if j.reading(i) > 0 && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "")
}
