package job

import (
	"cmp"
	"math"

	"github.com/starling-ml/starling/vec"
)

// curvature measures, from this peer's own updates, how close the raised learning rate is to the highest stable one.
//
// The sharpness is the learning rate times the curvature of the loss along the model's moves. Gradient descent
// diverges at a sharpness of 2. Below that, an update reverses sharpness/2 of the previous move on average. Momentum
// raises the highest stable rate by the factor 1+momentum, so the sharpness is divided by that.
type curvature struct {
	bound float64 // the highest stable gain; it may be below 1, and is 0 before the first measurement

	// These are of the previous block, at the positions of the sample.
	update []float32 // over length
	start  []float32 // the parameters before it; nil if unknown
	length float64   // its steps times their raised learning rate

	bias []float32 // the mean by which this peer's updates differ from the model's moves, as under skewed data

	// The cosine between successive updates reacts at once, but momentum hides the sharpness from it. The fit is slower,
	// and holds for any optimizer.
	cosine    average
	fit       response
	sharpness float64 // from the fit, at the script's own learning rate
	momentum  float64 // from the fit
	norm      average // of an update
	exploded  bool    // the last update reversed the one before it, and was far longer than usual

	steady   int  // blocks since the script's learning rate last changed
	wasSharp bool // see remember
}

const (
	// fullSharpness is the sharpness up to which the gain may raise the learning rate. A network adapts to a higher
	// rate by saturating, so its sharpness stays near this value while its quality falls.
	fullSharpness = 0.33
	// maxSharpness is the sharpness up to which training counts as stable.
	maxSharpness = 0.8
	// Below oscillatingCosine, successive updates undo each other, and the bound falls to minBound.
	oscillatingCosine, minBound = -0.45, 0.5
	// cosineWindow is short, because an unstable oscillation can ruin a model within a few steps.
	cosineWindow = 2
	// fitWindow is the number of blocks over which the other measurements are averaged, and minFit the least number.
	fitWindow, minFit = 48, 8
	// An update has exploded if it is explodedNorm times as long as usual, and its cosine is below explodedCosine.
	explodedNorm, explodedCosine = 6, -0.5
	// maxBound keeps a bound finite.
	maxBound = 1 << 16
)

// A move describes a block at the positions of the sample.
type move struct {
	start, change []float32
	steps         float64
	rate, gain    float64 // rate is 1 if it is unknown
	isSteady      bool    // the rate is known, and is that of the previous block
}

func (c *curvature) add(m move, sample []vec.Range) {
	c.exploded = false
	c.relax(1 + float64(m.steps/recovery))
	c.remember(m.isSteady)
	length := m.steps * m.rate * m.gain
	update := vec.AddScaled(make([]float32, len(m.change)), float32(1/length), m.change)
	if !vec.Finite(update) || vec.Peak(update) == 0 {
		c.update = nil
		return
	}
	if len(c.update) == len(update) {
		c.bound = min(cmp.Or(c.bound, maxBound), c.measure(m, c.products(update, m.start, sample)))
	}
	c.update = update
	c.start = m.start
	c.length = length
}

// remember keeps the bound at 1 once a whole fit has found the rate too sharp for any gain, until that rate changes.
// The sharpness falls while a model fits its data, but one hard batch still meets the earlier curvature. Without a
// decay of the rate, the run may end before it has repaired that damage.
func (c *curvature) remember(isSteady bool) {
	if !isSteady {
		c.steady = 0
		c.wasSharp = false
		return
	}
	c.steady++
	if c.steady > fitWindow && c.sharpness >= fullSharpness {
		c.wasSharp = true
	}
	if c.wasSharp {
		c.bound = min(c.bound, 1)
	}
}

// relax raises the bound by a factor.
func (c *curvature) relax(factor float64) { c.bound = min(c.bound*factor, maxBound) }

// reverses reports whether an update tends to point against the one before it.
func (c *curvature) reverses() bool { return c.fit.up.value < 0 || c.cosine.value < oscillatingCosine }

// gainOf returns the highest gain for some peers, or 0 before the first measurement. The higher the sharpness, the more
// of its own noise a peer turns into loss before an exchange averages it.
func (c *curvature) gainOf(peers, interval float64) float64 {
	share := c.sharpness / fullSharpness
	return min(c.bound, gainFor(peers, share*share*max(interval, 1)))
}

// measure returns the highest stable gain after a block.
func (c *curvature) measure(m move, p products) float64 {
	if measurable := p.uu > 0 && p.pp > 0 && p.pp < math.MaxFloat64; !measurable {
		return maxBound
	}
	norm := math.Sqrt(p.uu)
	cosine := p.up / (norm * math.Sqrt(p.pp))
	c.exploded = c.norm.count >= minFit && norm > explodedNorm*c.norm.value && cosine < explodedCosine
	c.norm.add(norm, fitWindow)
	c.cosine.add(cosine, cosineWindow)
	c.fit.add(p, c.length)
	if c.norm.count >= minFit {
		perRate, momentum := c.fit.solve()
		c.sharpness = max(m.rate*perRate, 0)
		c.momentum = momentum
	}
	switch {
	case c.cosine.value < oscillatingCosine && m.steps == 1:
		return minBound
	case c.sharpness > 0:
		return max(maxSharpness/c.sharpness, minBound)
	}
	return maxBound
}

// products holds the inner products of an update u, the previous update p, and the model's previous move m, which
// includes the exchanges.
type products struct{ uu, up, um, pp, pm, mm float64 }

// products compares an update with the previous block, and updates the bias.
func (c *curvature) products(update, start []float32, sample []vec.Range) (sum products) {
	moved := c.update
	if len(start) == len(update) && len(c.start) == len(update) {
		if known := vec.Difference(float32(1/c.length), c.start, start); vec.Finite(known) {
			moved = known
		}
	}
	if c.bias == nil {
		c.bias = make([]float32, len(update))
	}
	at := 0
	for run, scale := range scales(sample, c.update) {
		for end := at + sample[run].Hi - sample[run].Lo; at < end; at++ {
			u := scale * (float64(update[at]) - float64(c.bias[at]))
			p := scale * (float64(c.update[at]) - float64(c.bias[at]))
			m := scale * float64(moved[at])
			sum.uu += float64(u * u)
			sum.up += float64(u * p)
			sum.um += float64(u * m)
			sum.pp += float64(p * p)
			sum.pm += float64(p * m)
			sum.mm += float64(m * m)
			c.bias[at] += (c.update[at] - moved[at] - c.bias[at]) / fitWindow
		}
	}
	return sum
}

// response fits u = momentum*p - reversed*m by least squares. The two terms can be told apart because averaging
// changes the move, but not the optimizer's memory of its own update.
type response struct{ up, um, pp, pm, mm, length average }

// ridge makes the fitted sharpness 0 if the moves equal the updates.
const ridge = 0.01

func (r *response) add(p products, length float64) {
	size := p.uu + p.pp
	r.up.add(p.up/size, fitWindow)
	r.um.add(p.um/size, fitWindow)
	r.pp.add(p.pp/size, fitWindow)
	r.pm.add(p.pm/size, fitWindow)
	r.mm.add(p.mm/size, fitWindow)
	r.length.add(length, fitWindow)
}

// solve returns the sharpness over the learning rate, and the momentum.
func (r *response) solve() (perRate, momentum float64) {
	explained := r.pm.value / r.pp.value
	covariance := r.um.value - float64(explained*r.up.value)
	variance := r.mm.value - float64(explained*r.pm.value) + float64(ridge*r.pp.value)
	kept := r.up.value / r.pp.value
	reversed := -min(covariance/variance, kept)
	momentum = min(max(kept+float64(reversed*explained), 0), 1)
	return 2 * reversed / ((1 + momentum) * r.length.value), momentum
}
