package consensus

import (
	"fmt"

	"github.com/starling-ml/starling/consensus/codec"
	"github.com/starling-ml/starling/vec"
)

// gamma returns the share of the way to the average that a mix goes.
func (m *Machine) gamma() float64 {
	if m.options.Gamma == 0 {
		return 1
	}
	return m.options.Gamma
}

// defaultCodec fills in what belongs to a codec.
func defaultCodec(o *Options) {
	if o.Codec.Kind == vec.Dense || o.Codec.Check() != nil {
		return
	}
	o.Codec = o.Codec.WithDefaults()
	setDefault(&o.Gamma, codec.DefaultGamma(o.Codec))
}

// codecPiece is what a codec asks of a recipe.
func codecPiece(o Options) socketPiece {
	return socketPiece{
		name: "codec " + string(o.Codec.Kind), gives: lossyFrames, clashes: conserved,
		why:     "sums that must not change need every bit of what is sent",
		instead: "use recipe pulse, quorum, choco or dpsgd, or leave it out",
	}
}

// gammaPiece is what a gamma below 1 asks of a recipe.
func gammaPiece() socketPiece {
	return socketPiece{
		name: "gamma", clashes: pairs | conserved,
		why:     "both ends of a pair move halfway, and sums go over as a whole",
		instead: "use recipe pulse, quorum or dpsgd, or leave it out",
	}
}

// undersent returns why a codec would not work.
func (o Options) undersent() error {
	if err := o.Codec.Check(); err != nil {
		return fmt.Errorf("codec: %w", err)
	}
	c := o.Codec.WithDefaults()
	if most := codec.MaxGamma(c); o.Gamma > most {
		return fmt.Errorf("gamma %.4g with codec %s: mixing outruns what the frames carry and the peers diverge; "+
			"give %.3g, or leave it out", o.Gamma, c.Kind, codec.DefaultGamma(c))
	}
	return nil
}
