package observe

import "github.com/prometheus/client_golang/prometheus"

// factory creates and registers metrics in the namespace starling.
type factory struct{ registry *prometheus.Registry }

func (f factory) counter(name, help string) prometheus.Counter {
	c := prometheus.NewCounter(prometheus.CounterOpts{Namespace: "starling", Name: name, Help: help})
	f.registry.MustRegister(c)
	return c
}

func (f factory) counters(name, help string, labels ...string) *prometheus.CounterVec {
	c := prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "starling", Name: name, Help: help}, labels)
	f.registry.MustRegister(c)
	return c
}

func (f factory) gauge(name, help string) prometheus.Gauge {
	g := prometheus.NewGauge(prometheus.GaugeOpts{Namespace: "starling", Name: name, Help: help})
	f.registry.MustRegister(g)
	return g
}

func (f factory) gauges(name, help string, labels ...string) *prometheus.GaugeVec {
	g := prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: "starling", Name: name, Help: help}, labels)
	f.registry.MustRegister(g)
	return g
}

// durationOpts describes a histogram with 16 buckets that double from 1 ms, and with native buckets for servers that
// support them.
func durationOpts(name, help string) prometheus.HistogramOpts {
	return prometheus.HistogramOpts{
		Namespace: "starling", Name: name, Help: help,
		Buckets:                        prometheus.ExponentialBuckets(0.001, 2, 16),
		NativeHistogramBucketFactor:    1.1,
		NativeHistogramMaxBucketNumber: 160,
	}
}

func (f factory) histogram(name, help string) prometheus.Histogram {
	h := prometheus.NewHistogram(durationOpts(name, help))
	f.registry.MustRegister(h)
	return h
}

func (f factory) histograms(name, help string, label string) *prometheus.HistogramVec {
	h := prometheus.NewHistogramVec(durationOpts(name, help), []string{label})
	f.registry.MustRegister(h)
	return h
}

func (f factory) rounds(name, help string) prometheus.Histogram {
	h := prometheus.NewHistogram(prometheus.HistogramOpts{
		Namespace: "starling", Name: name, Help: help,
		Buckets: []float64{0, 1, 2, 3, 4, 6, 8, 12, 16, 24, 32, 64, 128},
	})
	f.registry.MustRegister(h)
	return h
}
