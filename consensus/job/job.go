// Package job makes a run one job: its peers share a clock and raise their learning rate, so that they finish sooner.
package job
