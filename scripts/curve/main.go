// Command curve prints the simulated speed-up of large models by the number of peers, beside that of starling estimate.
// The simulator runs the agents' state machines and links, but computes no parameter, so it says nothing of the loss.
package main

import (
	"flag"
	"fmt"
	"log"
	"slices"

	"github.com/starling-ml/starling/testnet/estimate"
)

func main() {
	steps := flag.Int("steps", 1000, "of the script")
	most := flag.Int("peers", 64, "the largest number")
	flag.Parse()
	fmt.Println("| parameters | step | Mbit/s | peers | simulated | ending | estimated | ending | limit |")
	fmt.Println("|---|---|---|---|---|---|---|---|---|")
	for _, j := range []job{
		{params: 124e6, step: 0.5, mbit: 100},
		{params: 124e6, step: 0.5, mbit: 1000},
		{params: 1e9, step: 4, mbit: 20},
		{params: 1e9, step: 4, mbit: 100},
		{params: 1e9, step: 4, mbit: 1000},
	} {
		j.steps = *steps
		for j.peers = 4; j.peers <= *most; j.peers *= 4 {
			r, err := j.simulate(nil)
			if err != nil {
				log.Fatal(err)
			}
			f, err := j.estimate()
			if err != nil {
				log.Fatal(err)
			}
			fmt.Printf("| %d M | %g s | %g | %d | %.2fx | %.0f s | %.2fx | %.0f s | %s |\n",
				j.params/1e6, j.step, j.mbit, j.peers, r.speedup, r.ending, f.Speedup, f.Ending, f.Limit)
		}
	}
}

func (j job) estimate() (estimate.Forecast, error) {
	machines := slices.Repeat([]estimate.Machine{{Step: j.step, Rate: j.mbit * 1e6 / 8}}, j.peers)
	all, err := estimate.Job{Params: j.params, Steps: j.steps, Machines: machines}.Forecasts([]int{j.peers})
	if err != nil {
		return estimate.Forecast{}, err
	}
	return all[0], nil
}
