package estimate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-ml/starling/internal/batches/pool"
	"github.com/starling-ml/starling/internal/batches/stepcost"
)

// DefaultReadRate is the bytes per second that a GPU reads from the pinned memory of its host, over PCIe 4.
const DefaultReadRate = 20e9

// Layers describes a model of which some machines read frozen layers in each pass. It is zero if none does.
type Layers struct {
	Frozen  float64  // bytes of the weights that the script does not train
	Devices []Device // by machine
	// With these two, machines may compute layers for each other.
	Count      int
	Activation float64 // bytes that a micro-batch passes from one layer to the next
}

// Device is the memory of one machine.
type Device struct {
	Memory   float64 // bytes of frozen weights that it keeps; 0: all
	ReadRate float64 // bytes per second at which it reads the others; 0: DefaultReadRate

	computing float64 // seconds of a step without reading, once the job is sorted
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
	return passes * float64(max(j.MicroBatches, 1)) * absent / cmp.Or(d.ReadRate, DefaultReadRate)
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
		d := j.Layers.device(i)
		d.computing = j.Machines[i].Step
		sorted.Layers.Devices = append(sorted.Layers.Devices, d)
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
	if j.Layers.Count == 0 && len(j.readers()) > 1 {
		lines = append(lines, "  such machines can compute layers for each other: add --layers and --activation to see that\n")
	}
	return strings.Join(lines, "")
}

// readers returns the machines that lack the memory for all layers.
func (j Job) readers() []int {
	return slices.DeleteFunc(stepcost.Rows(nil, 0, len(j.Machines)), func(i int) bool { return j.reading(i) == 0 })
}

// pooled returns the seconds of a whole step at each machine whose agent would use a pipeline, and the number of those
// pipelines. The job is sorted.
func (j Job) pooled() (steps map[int]float64, pipelines int) {
	const unlimitedRate = 1e12
	readers, layout := j.readers(), j.layout()
	if j.Layers.Count == 0 || len(readers) < 2 {
		return nil, 0
	}
	count, calls := float64(j.Layers.Count), float64(layout.MicroBatches)
	size := j.Layers.Frozen / count
	var members []pool.Member
	for _, i := range readers {
		d := j.Layers.device(i)
		members = append(members, pool.Member{
			Room: int(d.Memory / size), Forward: d.computing / calls / count / pool.Passes,
			Read: size / cmp.Or(d.ReadRate, DefaultReadRate), Rate: cmp.Or(j.Machines[i].Rate, unlimitedRate),
		})
	}
	// A stage returns one byte for each trained weight.
	job := pool.Job{Layers: j.Layers.Count, Activation: j.Layers.Activation, Gradient: float64(j.Params) / count, Calls: layout.Rows}
	steps = map[int]float64{}
	for _, p := range pool.Divide(job, members, false) {
		if p.Pays() {
			pipelines++
			for _, m := range p.Members {
				steps[readers[m]] = calls * p.Pooled
			}
		}
	}
	return steps, pipelines
}

// describePool returns how the machines of a forecast get the layers that they lack, or "".
func (j Job) describePool(f Forecast) string {
	j = j.sorted()
	j.Machines = j.Machines[:min(f.Peers, len(j.Machines))]
	switch {
	case j.Layers.Count == 0 || len(j.readers()) < 2:
		return ""
	case f.Pipelines == 0:
		return ", and reads its layers"
	case f.Pipelines == 1:
		return ", in a pipeline"
	}
	return fmt.Sprintf(", in %d pipelines", f.Pipelines)
}
