package manifest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// Selector names peers: "3", "4-7", "0, 2", the name of a group, all, "random: k", or "random: k of 4-7". If a
// topology file names its vertices, a selector uses those names.
type Selector string

// UnmarshalText implements encoding.TextUnmarshaler. It also accepts a bare number.
func (s *Selector) UnmarshalText(text []byte) error {
	*s = Selector(text)
	return nil
}

// MarshalText implements encoding.TextMarshaler.
func (s Selector) MarshalText() ([]byte, error) { return []byte(s), nil }

// Form returns a pattern and an example for the schema.
func (Selector) Form() (pattern, example string) { return `^.+$`, "4-7" }

// resolver turns selectors into vertices. Random selections are determined by the seed.
type resolver struct {
	count  int
	groups map[string][]int // of the groups resolved so far
	random *rand.Rand
	named  vertices
}

// resolve returns the sorted, distinct peers that a selector names.
func (c *resolver) resolve(selector Selector) ([]int, error) {
	var chosen []int
	for _, part := range c.named.split(selector) {
		peers, err := c.part(strings.TrimSpace(part))
		if err != nil {
			return nil, err
		}
		chosen = append(chosen, peers...)
	}
	slices.Sort(chosen)
	return slices.Compact(chosen), nil
}

func (c *resolver) part(text string) ([]int, error) {
	if members, ok := c.groups[text]; ok {
		return members, c.named.checkGroup(text, members)
	}
	if k, ok := strings.CutPrefix(text, "random:"); ok {
		return c.sample(strings.TrimSpace(k))
	}
	if text == "all" {
		return span(0, c.count-1), nil
	}
	if c.named != (vertices{}) {
		return c.named.resolve(text)
	}
	low, high, isRange := strings.Cut(text, "-")
	if !isRange {
		high = low
	}
	first, err := strconv.Atoi(strings.TrimSpace(low))
	last, errLast := strconv.Atoi(strings.TrimSpace(high))
	if err != nil || errLast != nil {
		return nil, fmt.Errorf("%q names no peer: use a number, a range such as 4-7, "+
			"the name of a group, all, or random: k", text)
	}
	if first > last || last >= c.count {
		return nil, fmt.Errorf("%q is out of range: peers are 0 to %d", text, c.count-1)
	}
	return span(first, last), nil
}

// sample draws distinct peers for "k" or "k of SELECTOR".
func (c *resolver) sample(text string) ([]int, error) {
	number, of, narrowed := strings.Cut(text, " of ")
	among := span(0, c.count-1)
	if narrowed {
		var err error
		if among, err = c.part(strings.TrimSpace(of)); err != nil {
			return nil, err
		}
	}
	k, err := strconv.Atoi(strings.TrimSpace(number))
	if err != nil || k < 1 || k > len(among) {
		return nil, fmt.Errorf("random: %q is not a number from 1 to %d", number, len(among))
	}
	chosen := make([]int, k)
	for i, at := range c.random.Perm(len(among))[:k] {
		chosen[i] = among[at]
	}
	return chosen, nil
}

func span(first, last int) []int {
	var peers []int
	for i := first; i <= last; i++ {
		peers = append(peers, i)
	}
	return peers
}
