package sim

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"math"
)

// Hash returns a hash of the exact bits of the running peers' estimates, in vertex order.
func (n *Network) Hash() string {
	var estimates [][]float32
	for _, m := range n.Live() {
		estimates = append(estimates, m.Params())
	}
	return Hash(estimates)
}

// Hash returns a hash of the exact bits of the estimates, in order.
func Hash(estimates [][]float32) string {
	sum := sha256.New()
	var word [4]byte
	for _, estimate := range estimates {
		for _, x := range estimate {
			binary.LittleEndian.PutUint32(word[:], math.Float32bits(x))
			sum.Write(word[:])
		}
	}
	return hex.EncodeToString(sum.Sum(nil)[:16])
}
