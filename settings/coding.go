package settings

import "github.com/starling-ml/starling/train"

// Coding configures gradient coding.
type Coding struct {
	// Redundancy is the number of partitions that each peer computes. With redundancy r, a round tolerates r - 1
	// stragglers in each cluster. The default is 2.
	Redundancy int `yaml:"redundancy,omitempty" jsonschema:"minimum=0,maximum=64"`
	// Clusters is the number of groups of peers with a code of their own. They are formed again when speeds change, so
	// that stragglers are spread evenly. The default is 1.
	Clusters int `yaml:"clusters,omitempty" jsonschema:"minimum=0,maximum=64"`
	// Static keeps the clusters as they are: the peer at vertex i belongs to cluster i modulo their number.
	Static bool `yaml:"static,omitempty"`
	// Partial sends each partition's update when it is ready, so that a straggler's finished work counts. A peer then
	// sends up to redundancy messages per round instead of one.
	Partial bool `yaml:"partial,omitempty"`
	// Coverage is the fraction of the partitions that closes a round. A value below 1 needs partial, and makes the
	// gradient approximate. The default is 1.
	Coverage float64 `yaml:"coverage,omitempty" jsonschema:"minimum=0,maximum=1"`
}

// Clocked reports whether the run has a clock. The peers of recipe coded need none, because they count the steps of
// one model.
func (t Train) Clocked() bool { return t.Goal == Sooner && !t.Options().Coded() }

// checkCoded reports the settings with which two peers would compute different updates from one partition.
func (t Train) checkCoded(d *Document, path string) {
	if !t.Options().Coded() {
		return
	}
	const why = "recipe coded needs updates that depend only on the model and the samples, and this depends on a " +
		"peer's earlier steps"
	if t.Momentum > 0 {
		d.Problem(join(path, "momentum"), why, "leave it out, or use recipe dpsgd")
	}
	if t.Estimator.Kind == train.Spider {
		d.Problem(join(path, "estimator.kind"), why, "leave it out, or use recipe dpsgd")
	}
}

// CheckScript reports a recipe that cannot train a script.
func (t Train) CheckScript(d *Document, path string) {
	if t.Options().Coded() {
		d.Problem(join(path, "recipe"), "coded cannot train a script: it decodes only if all peers compute the same bits "+
			"from a partition", "use a built-in model, or recipe dpsgd on graph full for synchronous training")
	}
}
