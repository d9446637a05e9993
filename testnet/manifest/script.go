package manifest

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/attack"
	"github.com/starling-ml/starling/testnet/plan"
	"github.com/starling-ml/starling/testnet/results"
)

// Script is a training script that every peer runs in place of a built-in model. It needs runtime process, which is
// then the default.
type Script struct {
	// Command is the program and its arguments, as in [python3, train.py]. No shell reads them.
	Command []settings.Word `yaml:"command" jsonschema:"required"`
	// Flags holds arguments that follow the command as --NAME=VALUE, sorted by name. A sweep can vary one, as in
	// script.flags.lr.
	Flags map[string]settings.Word `yaml:"flags,omitempty"`
	// Env holds variables that the script gets in addition to the inherited ones. A sweep can vary one, as in
	// script.env.WIDTH.
	Env map[string]settings.Word `yaml:"env,omitempty"`
	// Dir is the script's working directory. The default is the folder of the manifest.
	Dir settings.Path `yaml:"dir,omitempty"`
	// Target defines time_to_target_s, in place of train.stop.target.
	Target *ScriptTarget `yaml:"target,omitempty"`
	// StartTimeout is how long the script may take to build its model, before the run's clock starts. The default
	// is 5m.
	StartTimeout settings.Duration `yaml:"start_timeout,omitempty"`
	// Samples is the size of the data set that train.share divides. It is required with train.share.
	Samples int `yaml:"samples,omitempty" jsonschema:"minimum=0"`
	// Batch is the number of samples per step. It is required with train.share.
	Batch int `yaml:"batch,omitempty" jsonschema:"minimum=0"`
}

// ScriptTarget is a threshold on the mean of a figure over the peers.
type ScriptTarget struct {
	// Figure is a name that the script passes to mesh.log, such as eval/accuracy.
	Figure string `yaml:"figure" jsonschema:"required"`
	// AtLeast is the threshold for a figure that rises.
	AtLeast *float64 `yaml:"at_least,omitempty"`
	// AtMost is the threshold for a figure that falls.
	AtMost *float64 `yaml:"at_most,omitempty"`
}

const defaultStartTimeout = 5 * time.Minute

// arguments returns the command, followed by the flags.
func (s *Script) arguments() []string {
	all := settings.Words(s.Command)
	for _, name := range slices.Sorted(maps.Keys(s.Flags)) {
		all = append(all, "--"+name+"="+string(s.Flags[name]))
	}
	return all
}

// describe returns the variables and the command, quoted for a shell, and the folder.
func (s *Script) describe() string {
	var words []string
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		words = append(words, hint.Quote(name)+"="+hint.Quote(string(s.Env[name])))
	}
	for _, word := range s.arguments() {
		words = append(words, hint.Quote(word))
	}
	text := strings.Join(words, " ") + "   in " + hint.Quote(string(s.Dir))
	if strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) { // it could hide a part
		return strconv.Quote(text)
	}
	return text
}

// Commands describes the different commands that the selected runs execute, including those of cases, sweep and tune.
func (l *Loaded) Commands() []string {
	if !l.mayRunScript() {
		return nil
	}
	axes := l.selectedAxes()
	if l.Tune != nil {
		axes = slices.Concat(axes, l.Tune.axes())
	}
	var all []string
	seen := map[string]bool{}
	for _, c := range product(axes) {
		if s := l.with(c).Script; s != nil && !seen[s.describe()] {
			seen[s.describe()], all = true, append(all, s.describe())
		}
	}
	return all
}

// applyTo makes a plan run the script. A nil script changes nothing.
func (s *Script) applyTo(p *plan.Plan) {
	if s == nil {
		return
	}
	p.Script = &plan.Script{
		Command: s.arguments(), Dir: string(s.Dir), Samples: s.Samples, Batch: s.Batch,
		StartTimeout: cmp.Or(s.StartTimeout.Std(), defaultStartTimeout),
	}
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		p.Script.Env = append(p.Script.Env, name+"="+string(s.Env[name]))
	}
	if t := s.Target; t != nil && cmp.Or(t.AtLeast, t.AtMost) != nil {
		p.Stop.Metric, p.Stop.Target = results.FigurePrefix+t.Figure, *cmp.Or(t.AtLeast, t.AtMost)
		p.Stop.Falls = t.AtLeast == nil
	}
}

// fillScript sets the defaults that follow from a script. M is l's manifest, or a variant of it.
func (l *Loaded) fillScript(m *Manifest) {
	if m.Script == nil || m.Script.Dir != "" {
		return
	}
	m.Script.Dir = "."
	if files := l.sources.Files; len(files) > 0 {
		m.Script.Dir = settings.Path(filepath.Dir(files[0].Name))
	}
}

// hasTarget reports whether the runs have a target, and returns the key that sets one.
func (m *Manifest) hasTarget() (key string, ok bool) {
	if m.Script != nil {
		return "script.target", m.Script.Target != nil
	}
	return "train.stop.target", m.Train.Stop.Target != nil
}

// builtinKeys are the keys of train that apply only to a built-in model.
var builtinKeys = []string{"task", "tune", "lr", "lr_schedule", "momentum", "weight_decay", "estimator"}

// clearDefaults removes from m the defaults that a script would refuse, or take for a setting, if they were written.
func (l *Loaded) clearDefaults(m *Manifest) {
	if !l.Document.Has("train.task") {
		m.Train.Task = settings.Task{}
	}
	if !l.Document.Has("train.lr") {
		m.Train.LR = 0
	}
	if !l.Document.Has("runtime") && l.Script == nil { // a case or the sweep has the script
		m.Runtime = ""
	}
	m.Peers.Defaults.Link = l.givenLink()
}

// givenLink returns peers.defaults.link without the default latency, which stands for that of loopback.
func (l *Loaded) givenLink() (link settings.Link) {
	l.Document.Overlay("peers.defaults.link", &link)
	return link
}

// checkScript reports an invalid script, and the settings that cannot apply to one.
func (l *Loaded) checkScript() {
	s, d := l.Script, l.Document
	if s == nil {
		return
	}
	if l.Runtime != plan.Processes {
		d.Problem("runtime", fmt.Sprintf("runtime %s cannot run a script", l.Runtime),
			"use runtime: process, or replace script by a built-in train.task")
	}
	s.check(d)
	l.Train.CheckScript(d, "train")
	for _, key := range builtinKeys {
		if d.Has("train." + key) {
			d.Problem("train."+key, "applies to a built-in model, not to a script",
				"remove it, and give the script its own settings in script.flags or script.env")
		}
	}
	if d.Has("train.stop.target") {
		d.Problem("train.stop.target", "applies to a built-in model, not to a script",
			"name a figure of mesh.log instead, as in script.target: {figure: eval/accuracy, at_least: 0.9}")
	}
	for key, value := range map[string]int{"script.samples": s.Samples, "script.batch": s.Batch} {
		if l.Train.Share != "" && value == 0 {
			d.Problem(key, "missing", "train.share needs the number of the script's samples, and its batch size")
		}
	}
	l.checkScriptPeers()
}

func (s *Script) check(d *settings.Document) {
	if len(s.Command) == 0 || s.Command[0] == "" {
		d.Problem("script.command", "names no program", "write it as in [python3, train.py]")
	}
	for name := range s.Flags {
		if name == "" || name[0] == '-' || strings.ContainsAny(name, "= ") {
			d.Problem("script.flags."+name, fmt.Sprintf("%q is not the name of a flag", name),
				"leave out the dashes, as in {lr: 0.1}, or put the argument in script.command")
		}
	}
	for name := range s.Env {
		if name == "" || strings.Contains(name, "=") || strings.HasPrefix(name, "STARLING_") {
			d.Problem("script.env."+name, fmt.Sprintf("%q is not a variable of the script", name),
				"write NAME: VALUE, and set the agents' settings with the other keys of the manifest")
		}
	}
	switch t := s.Target; {
	case t == nil:
	case t.Figure == "":
		d.Problem("script.target.figure", "missing", "name a figure of mesh.log, as in eval/accuracy")
	case (t.AtLeast == nil) == (t.AtMost == nil):
		d.Problem("script.target", "needs one threshold", "give either at_least or at_most")
	}
}

// checkScriptPeers reports the settings of peers that need access to the data.
func (l *Loaded) checkScriptPeers() {
	refuseData := func(peers string) {
		if l.Document.Has(peers + ".data") {
			l.Document.Problem(peers+".data", "a script reads its own data",
				"remove it, and let the script choose its samples by the variable TESTNET_PEER")
		}
	}
	refusePoison := func(path string, kind attack.Kind) {
		if kind == attack.LabelFlip {
			l.Document.Problem(path, fmt.Sprintf("%s changes the data, which a script reads itself", kind),
				"use another attack, such as sign-flip")
		}
	}
	refuseData("peers.defaults")
	for i, g := range l.Peers.Groups {
		refuseData(l.groupPath(i))
		refusePoison(l.groupPath(i)+".attack", g.Attack)
	}
	for i := range l.Schedule {
		refusePoison("schedule."+strconv.Itoa(i)+".kind", l.Schedule[i].Kind)
	}
}

// checkScriptMetric checks the metric of an expectation if it concerns a script, and reports whether it does.
func (l *Loaded) checkScriptMetric(path, metric string) bool {
	name, isFigure := strings.CutPrefix(metric, results.FigurePrefix)
	switch {
	case isFigure && !l.mayRunScript():
		l.Document.Problem(path, "only a script logs figures", "add the section script, or name another metric")
	case isFigure && name == "":
		l.Document.Problem(path, "names no figure", "write it as in figure/eval/accuracy")
	case !isFigure && l.Script != nil:
		l.Document.OneOf(path, metric, append(results.Metrics(), results.FigurePrefix+"NAME"))
	}
	return isFigure || l.Script != nil
}

// mayRunScript reports whether the manifest, a case, a swept value or a tuning candidate has a script.
func (l *Loaded) mayRunScript() bool {
	sets := func(o settings.Override) bool { return strings.HasPrefix(o.Path, "script") }
	return l.Script != nil ||
		slices.ContainsFunc(l.allChoices(), func(c choice) bool { return slices.ContainsFunc(c.set, sets) })
}

// orVirtual returns the next step for a setting that only the virtual runtime supports.
func (l *Loaded) orVirtual(step string) string {
	if l.Script != nil {
		return "remove it: only runtime virtual can, and that cannot run a script"
	}
	return step
}
