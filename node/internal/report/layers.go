package report

import (
	"github.com/starling-ml/starling/internal/layers"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/observe"
)

// noteLayers prints a line whenever the script's figures have another number of resident layers, or another stage.
func (r *Reporter) noteLayers(values map[string]observe.Number) {
	now := layers.From(values)
	if now.Total <= 0 {
		return
	}
	hasChanged := now.Total != r.layers.Total || now.Resident != r.layers.Resident
	hasMoved := now.Stage != r.layers.Stage
	r.layers = now
	if hasChanged {
		r.printLayers(notice.Own)
	}
	if hasMoved {
		r.printStage()
	}
}

func (r *Reporter) printLayers(kind notice.Kind) {
	if f := r.layers; f.Total > 0 {
		kind.Sayf(r.Say, "memory", "%s has %d of %d layers on its device; peak %s, reading for %.0f %% of the time",
			r.Agent.Name, f.Resident, f.Total, checkpoint.Size(f.Peak), 100*f.Reading)
	}
}

func (r *Reporter) printStage() {
	if s := r.layers.Stage; s.Count > 0 {
		notice.Own.Sayf(r.Say, "pool", "%s computes layers %d to %d for its neighbours",
			r.Agent.Name, s.First, s.First+s.Count-1)
	} else {
		notice.Own.Sayf(r.Say, "pool", "%s no longer computes layers for its neighbours", r.Agent.Name)
	}
}

func (r *Reporter) printPool() {
	if f := r.layers; f.Calls > 0 || f.Serving > 0 {
		notice.OwnEnd.Sayf(r.Say, "pool", "%s computed for neighbours for %.0f %% of the time; they answered %d of its %d calls",
			r.Agent.Name, 100*f.Serving, f.Calls-f.Backups, f.Calls)
	}
}
