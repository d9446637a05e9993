package local

import (
	"path/filepath"
	"testing"

	"github.com/starling-ml/starling/settings"
)

// An agent reads relative paths from the folder of its configuration, which is not the testnet's working directory.
func TestAgentsGetAbsolutePaths(t *testing.T) {
	t.Parallel()
	p := plan(t)
	d, err := newDeployment(t.Context(), p, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer d.close()
	p.Train.Task.Path, p.Train.Task.ScaleBy = "data.csv", "range.csv"
	task := d.agentConfig(0).Train.Task
	for _, path := range []settings.Path{task.Path, task.ScaleBy} {
		if !filepath.IsAbs(string(path)) {
			t.Errorf("%s is relative", path)
		}
	}
}
