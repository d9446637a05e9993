package environ

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"
)

const gpuVariable = "CUDA_VISIBLE_DEVICES"

// A GPU is an NVIDIA device. Only its ID is known if nvidia-smi does not list it.
type GPU struct {
	ID    string `json:"id"` // as in CUDA_VISIBLE_DEVICES
	Name  string `json:"name,omitempty"`
	Total int    `json:"total,omitempty"` // memory, in MiB
	Used  int    `json:"used,omitempty"`

	uuid string
}

// Busy reports whether other programs hold more memory than a desktop does.
func (g GPU) Busy() bool { return g.Used > max(g.Total/20, 1536) }

// GPUs returns the GPUs that a script may use. The error says why an installed nvidia-smi does not work.
func (e List) GPUs(ctx context.Context) ([]GPU, error) {
	all, err := e.queryGPUs(ctx)
	if !e.Has(gpuVariable) {
		return all, err
	}
	var visible []GPU
	for id := range strings.SplitSeq(strings.ReplaceAll(e.Get(gpuVariable), " ", ""), ",") {
		if id == "" || strings.HasPrefix(id, "-") { // CUDA ignores the rest
			break
		}
		var g GPU
		if i := slices.IndexFunc(all, func(g GPU) bool { return g.ID == id || g.uuid == id }); i >= 0 {
			g = all[i]
		}
		g.ID = id
		visible = append(visible, g)
	}
	return visible, err
}

func (e List) queryGPUs(ctx context.Context) (gpus []GPU, err error) {
	program, found := e.Find("nvidia-smi", "")
	if !found {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, program, "--query-gpu=index,name,memory.total,memory.used,uuid",
		"--format=csv,noheader,nounits").Output()
	if err != nil {
		first, _, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
		return nil, fmt.Errorf("nvidia-smi: %w: %s", err, first)
	}
	for line := range strings.Lines(string(out)) {
		var fields [5]string
		copy(fields[:], strings.Split(strings.TrimSpace(line), ", "))
		if _, err := strconv.Atoi(fields[0]); err != nil { // a warning
			continue
		}
		g := GPU{ID: fields[0], Name: fields[1], uuid: fields[4]}
		g.Total, _ = strconv.Atoi(fields[2]) // a GPU with shared memory has [N/A]
		g.Used, _ = strconv.Atoi(fields[3])
		gpus = append(gpus, g)
	}
	return gpus, nil
}

// SetGPU limits the script to one of the GPUs.
func (e *List) SetGPU(id string) {
	if !e.Has(gpuVariable) { // the number is that of nvidia-smi, and CUDA would count from the fastest GPU
		e.Set("CUDA_DEVICE_ORDER", "PCI_BUS_ID")
	}
	e.Set(gpuVariable, id)
}
