package sums

import (
	"os"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

func TestWithFullSharedMemoryVectorsPassThroughTheSocket(t *testing.T) {
	t.Parallel()
	if !testkit.MayMount(t) {
		return
	}
	region := slots * plain().slotBytes()
	for _, free := range []int{0, 2 * region} { // the second would leave too little for a loader's workers
		folder, filler := testkit.FullDisk(t, "1m", 1<<20-free)
		mustUseTheSocket(t, folder)
		if err := os.Remove(filler); err != nil {
			t.Fatal(err)
		}
		mustBeEmpty(t, folder)
	}
}
