package testnet_test

import (
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/testnet"
)

func TestTableIncludesAdvice(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	const manifest = `version: 1
name: advice
peers: {count: 9}
topology: {graph: full}
train: {task: {dataset: digits, model: mlp-48}, lr: 0.8, stop: {time: 190ms}}
output: {events: none, keep: none}
`
	const attackers = `peers.groups=[{name: attackers, select: "0, 4", attack: sign-flip}]`
	for _, c := range []struct {
		set  []string
		want string // empty: no advice
	}{
		{[]string{"peers.defaults.data={partition: dirichlet, alpha: 0.1}"}, ""},
		{[]string{attackers}, "train.robust: nna and train.attackers: 2"},
		{[]string{attackers, "train.robust=nna", "train.attackers=2"}, ""},
		{[]string{"sweep={peers.count: [2, 8]}"}, "multiply it by 2, or by up to 4"},
		{[]string{"sweep={peers.count: [2, 8], train.lr: [0.4]}"}, ""},
	} {
		s, _ := run(t, mustLoad(t, manifest, c.set...))
		var out strings.Builder
		if err := s.WriteTable(&out, testnet.Style{}); err != nil {
			t.Fatal(err)
		}
		if text := out.String(); !strings.Contains(text, c.want) || strings.Contains(text, "train.") != (c.want != "") {
			t.Errorf("%v: want advice %q in\n%s", c.set, c.want, text)
		}
	}
}
