package topology

// cube is a mixed-radix hypercube: peers are numbers whose digits have the given bases, and in round l
// those average that differ in digit l alone. After the last round all are equal.
type cube []int

// newCube factorises n into as few factors as possible, none above limit. That is impossible if n has a larger prime
// factor.
func newCube(n, limit int) (cube, bool) {
	smooth, _ := split(n, limit)
	if smooth != n {
		return nil, false
	}
	for length := 0; ; length++ {
		if factors, ok := factorise(n, length, limit); ok {
			return factors, true
		}
	}
}

// factorise writes n as a product of length non-increasing factors, none above limit.
func factorise(n, length, limit int) (cube, bool) {
	if length == 0 {
		return nil, n == 1
	}
	for f := min(limit, n); f >= 2; f-- {
		if n%f != 0 {
			continue
		}
		if rest, ok := factorise(n/f, length-1, f); ok {
			return append(cube{f}, rest...), true
		}
	}
	return nil, false
}

// split returns the product of the prime factors of n that are at most limit, and that of the others.
func split(n, limit int) (smooth, rest int) {
	smooth, rest = 1, n
	for f := 2; f <= min(limit, rest); f++ {
		for rest%f == 0 {
			smooth, rest = smooth*f, rest/f
		}
	}
	return smooth, rest
}

// appendPartners appends the partners of peer x among those of the cube. Peer y is called first + y*step.
func (c cube) appendPartners(to []Partner, x, round, first, step int) []Partner {
	if round >= len(c) {
		return to
	}
	stride := 1
	for _, f := range c[:round] {
		stride *= f
	}
	own := x / stride % c[round]
	for digit := range c[round] {
		if digit != own {
			to = append(to, Partner{first + (x+(digit-own)*stride)*step, 1 / float64(c[round])})
		}
	}
	return to
}
