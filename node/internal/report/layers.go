package report

import (
	"github.com/starling-ml/starling/internal/layers"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/observe"
)

// noteLayers prints a line whenever the script's figures have another number of resident layers.
func (r *Reporter) noteLayers(values map[string]observe.Number) {
	now := layers.From(values)
	if now.Total <= 0 {
		return
	}
	hasChanged := now.Total != r.layers.Total || now.Resident != r.layers.Resident
	r.layers = now
	if hasChanged {
		r.printLayers(notice.Own)
	}
}

func (r *Reporter) printLayers(kind notice.Kind) {
	if f := r.layers; f.Total > 0 {
		kind.Sayf(r.Say, "memory", "%s has %d of %d layers on its device; peak %s, reading for %.0f %% of the time",
			r.Agent.Name, f.Resident, f.Total, checkpoint.Size(f.Peak), 100*f.Reading)
	}
}
