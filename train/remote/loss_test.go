package remote

import (
	"math"
	"testing"
)

// The agent learns of a loss that is not finite, also if the trainer has run ahead and reported a finite one since.
func TestLossThatIsNotFinite(t *testing.T) {
	t.Parallel()
	for loss, want := range map[float64]bool{1: false, math.NaN(): true, math.Inf(1): true, math.Inf(-1): true} {
		c, trainer := attach(t, open(t, Config{}), Sent, vector(1))
		ranAhead, ended := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(ended)
			_, _ = c.Turn(1, 1) // Next reports any error
			_, _ = c.Turn(1, loss)
			close(ranAhead)
			_, _ = c.Turn(1, 0.5) // it ends with the connection
		}()
		if _, err := trainer.Next(); err != nil {
			t.Fatal(err)
		}
		if err := trainer.RunAhead(Place{}, 1); err != nil {
			t.Fatal(err)
		}
		<-ranAhead
		if done, err := trainer.Next(); err != nil || done.Steps != 2 || done.LossNotFinite != want {
			t.Errorf("loss %v: got %+v, %v", loss, done, err)
		}
		trainer.Close()
		<-ended
	}
}
