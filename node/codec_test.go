package node

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// Compression works over libp2p, and its state is reset when a restarted peer reconnects.
func TestCompressionSurvivesReconnect(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		coded := func(name string, peers ...string) *Config {
			c := sim.config(t, name, peers...)
			c.Train.Codec.Kind = "int8"
			setStep(c, 10*time.Millisecond)
			return c
		}
		a := start(t, open(t, coded("a")))
		configB := coded("b", a.Addrs()...)
		b := start(t, open(t, configB))
		mixes := func(r *running) float64 { return metric(t, r.Node, "starling_mixes_total") }
		// After the first estimate, each takes one byte per value plus a header.
		small := func() bool { return metric(t, a.Node, "starling_compression_ratio") > 3 }
		testkit.Eventually(t, "small estimates", small)
		b.stop(t)
		testkit.Eventually(t, "a alone", func() bool { return len(a.mesh.Stats().Neighbours) == 0 })
		b = start(t, open(t, configB))
		testkit.Eventually(t, "b is back", func() bool { return len(b.mesh.Stats().Neighbours) == 1 })
		before := mixes(b)
		testkit.Eventually(t, "b mixes again", func() bool { return mixes(b) > before+20 })
		testkit.Eventually(t, "small estimates again", small)
		for _, r := range []*running{a, b} {
			sent := metric(t, r.Node, `starling_exchanges_total{outcome="ok",role="sent"}`)
			if bytes := float64(r.mesh.Stats().SentFrame) / sent; bytes > float64(r.task.Size())*4/2 {
				t.Errorf("%s sent %.0f bytes for each estimate that arrived", r.config.Name, bytes)
			}
			if score := r.stop(t).Score; score.Accuracy < 0.8 {
				t.Errorf("accuracy of %s is %.3f, want 0.8", r.config.Name, score.Accuracy)
			}
		}
	})
}

// metric returns the value of a series, or 0 if it is absent.
func metric(t *testing.T, n *Node, name string) float64 {
	t.Helper()
	response := httptest.NewRecorder()
	handler := promhttp.HandlerFor(n.metrics.Registry(), promhttp.HandlerOpts{})
	handler.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	for line := range strings.Lines(response.Body.String()) {
		if text, found := strings.CutPrefix(line, name+" "); found {
			v, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
			if err != nil {
				t.Fatal(err)
			}
			return v
		}
	}
	return 0
}
