package node

import (
	"strings"
	"testing"

	"github.com/starling-ml/starling/train"
)

func TestSpiderNeedsABuiltinModel(t *testing.T) {
	t.Parallel()
	c := attachConfig(t, "a")
	c.Train.Estimator.Kind = train.Spider
	if _, err := Open(c, Options{}); err == nil || !strings.Contains(err.Error(), "remove train.estimator") {
		t.Errorf("error %v", err)
	}
}
