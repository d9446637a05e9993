package testnet_test

import (
	"testing"

	"github.com/starling-ml/starling/internal/testkit"
)

func TestMain(m *testing.M) { testkit.RunWithBallast(m) }
