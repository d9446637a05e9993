package config_test

import (
	"strings"
	"testing"

	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/settings"
)

func TestShortForms(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"worker: attach":                 "worker.kind=attach",
		"checkpoint: state":              "checkpoint.dir=state",
		"observe: localhost:80":          "observe.http=localhost:80",
		"network: {discovery: no}":       "network.discovery.mdns=false",
		"data: {partitions: [iid, iid]}": "data.partitions.1.partition=iid",
		"checkpoint: off":                "does not say which key it sets",
		"checkpoint: 10s":                "does not say which key it sets",
		"checkpoint:\n  keep 5":          "does not say which key it sets",
		"checkpoint:\n  keep_last:5":     "no space after the colon",
		"observe: {events: step}":        "does not say which key it sets",
		"topology: {file: lab.edges}":    "with graph: file, list the peer ids",
	} {
		_, d, err := config.Load(settings.Sources{Files: []settings.File{{Text: []byte("version: 1\nrun: r\n" + text)}}})
		got := ""
		for _, v := range d.Values() {
			got += v.Path + "=" + v.Value + "\n"
		}
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: want %q in\n%s", text, want, got)
		}
	}
}
