package observe

import "testing"

func TestFormerNeighbourHasNoInfluence(t *testing.T) {
	t.Parallel()
	s := newState(Source{Peer: "a"})
	s.add(1, Mix{Influence: map[string]Number{"a": 0.5, "b": 0.5}})
	s.add(2, Mix{Influence: map[string]Number{"a": 1}})
	if a, b := s.Row("a").Influence, s.Row("b").Influence; a != 1 || b != 0 {
		t.Errorf("the influences are %v and %v, want 1 and 0", a, b)
	}
}
