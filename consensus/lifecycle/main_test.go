package lifecycle

import (
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

func TestMain(m *testing.M) { testkit.RunWithBallast(m) }
