package e2e

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/bench"
)

// idleAgent takes an hour for its first step, so it only maintains its membership and its links.
const idleAgent = `
name: p%d
worker: {compute: {step: 1h}}
`

// BenchmarkIdle runs 20 agents that do not train. It reports the mean agent's share of one core and its resident
// memory. MB-anon is the part that is its own; the rest is the program's file, which all agents share.
func BenchmarkIdle(b *testing.B) {
	const members, settle, round = 20, 10 * time.Second, 6 * time.Second
	var agents []*agentProcess
	var contact []string
	for i := range members {
		a := newAgentProcess(b, idleAgent, i)
		if address := a.up(contact...); i == 0 {
			contact = []string{"--peer", address}
		}
		agents = append(agents, a)
	}
	complete := func(a *agentProcess) bool { return strings.Count(a.run("status"), " training ") == members }
	agents[0].until("all members", func() bool { return complete(agents[0]) })
	time.Sleep(settle)
	mean := func(of func(*agentProcess) float64) (mean float64) {
		for _, a := range agents {
			mean += of(a) / members
		}
		return mean
	}
	bench.Rounds(b, func() map[string]float64 {
		before, start := mean((*agentProcess).cpuSeconds), time.Now()
		time.Sleep(round)
		return map[string]float64{
			"ns/op":   0,
			"%core":   100 * (mean((*agentProcess).cpuSeconds) - before) / time.Since(start).Seconds(),
			"MB-RSS":  mean(func(a *agentProcess) float64 { return a.megabytes("VmRSS") }),
			"MB-anon": mean(func(a *agentProcess) float64 { return a.megabytes("RssAnon") }),
		}
	})
	if last := agents[members-1]; !complete(last) {
		b.Fatalf("members are missing:\n%s", last.run("status"))
	}
}

func (a *agentProcess) cpuSeconds() float64 { return bench.CPUTime(a.tb, a.cmd.Process.Pid).Seconds() }

func (a *agentProcess) megabytes(field string) float64 {
	return a.number(fmt.Sprintf("/proc/%d/status", a.cmd.Process.Pid), field+`:\s*(\d+) kB`) * 1024 / 1e6
}

// number returns the first group of a pattern in a file.
func (a *agentProcess) number(file, pattern string) float64 {
	text, err := os.ReadFile(file)
	match := regexp.MustCompile(pattern).FindSubmatch(text)
	if match == nil {
		a.tb.Fatalf("%s has no match for %s: %v", file, pattern, err)
	}
	value, _ := strconv.ParseFloat(string(match[1]), 64) // the group has only digits
	return value
}
