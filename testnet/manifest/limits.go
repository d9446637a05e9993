package manifest

import (
	"fmt"
	"strconv"
	"time"

	"github.com/starling-ml/starling/settings"
)

// Limits on a manifest. They keep sums of durations from overflowing, and expanded schedules and sweeps in memory.
const (
	maxRunTime  = settings.Duration(365 * 24 * time.Hour)
	maxDelay    = settings.Duration(time.Hour)
	minLinkRate = settings.Rate(1) // bytes per second
	maxLoss     = settings.Percent(0.95)
	minFactor   = 0.001 // of a step time, in a schedule
	maxFactor   = 10_000
	maxRepeats  = 100_000 // repetitions of one schedule entry
	maxRuns     = 100_000
)

// checkBounds reports values beyond the limits.
func (l *Loaded) checkBounds() {
	l.checkDuration("train.stop.time", l.Train.Stop.Time, maxRunTime)
	l.checkLink("peers.defaults.link", l.Peers.Defaults.Link)
	for i := range l.Peers.Groups {
		l.checkLink(l.groupPath(i)+".link", l.peerOf(i).Link)
	}
	for i := range l.Schedule {
		l.checkPerturbation("schedule."+strconv.Itoa(i), &l.Schedule[i])
	}
}

// checkDuration reports a duration that is too long.
func (l *Loaded) checkDuration(path string, given, most settings.Duration) {
	if given > most {
		l.Document.Problem(path, fmt.Sprintf("%s is longer than %s", given, most), "")
	}
}

// checkLink checks the link at path, if the manifest sets one.
func (l *Loaded) checkLink(path string, link settings.Link) {
	if !l.Document.Has(path) {
		return
	}
	l.checkDuration(path+".latency", link.Latency, maxDelay)
	l.checkDuration(path+".jitter", link.Jitter, maxDelay)
	if link.Loss > maxLoss {
		l.Document.Problem(path+".loss", fmt.Sprintf("%s is more than %s", link.Loss, maxLoss),
			"kill peers that are cut off")
	}
	l.checkRate(path+".up", link.Up)
	l.checkRate(path+".down", link.Down)
}

func (l *Loaded) checkRate(path string, rate settings.Rate) {
	if rate > 0 && rate < minLinkRate {
		l.Document.Problem(path, fmt.Sprintf("%s is less than %s", rate, minLinkRate), "0 is no limit")
	}
}

func (l *Loaded) checkPerturbation(path string, p *Perturbation) {
	l.checkDuration(path+".for", p.For, maxRunTime)
	l.checkLink(path+".link", p.Link)
	l.checkDuration(path+".restart_after", p.RestartAfter, maxRunTime)
	if f := p.Compute; f != 0 && (f < minFactor || f > maxFactor) {
		l.Document.Problem(path+".compute", fmt.Sprintf("%s is not from %s to %s",
			f, settings.Factor(minFactor), settings.Factor(maxFactor)), "")
	}
	if p.Every > 0 && l.Train.Stop.Time/p.Every > maxRepeats {
		l.Document.Problem(path+".every", fmt.Sprintf("%s is more than %d times in %s",
			p.Every, maxRepeats, l.Train.Stop.Time), "use a longer interval")
	}
}

// checkRuns reports too many runs.
func (l *Loaded) checkRuns() {
	each := l.Seeds
	if l.Tune != nil {
		tuning := max(2, l.Tune.Seeds)
		for _, values := range l.Tune.Keys {
			tuning = min(tuning*max(1, len(values)), 2*maxRuns)
		}
		each += tuning
	}
	for _, a := range l.axes() {
		if each = min(each*max(1, len(a.values)), 2*maxRuns); each > maxRuns {
			l.Document.Problem("sweep", fmt.Sprintf("more than %d runs", maxRuns), "sweep over fewer values or seeds")
			return
		}
	}
}
