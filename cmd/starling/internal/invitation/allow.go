package invitation

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/settings"
)

// allowed lists the configuration keys on which peers must agree. An invitation sets them, with everything below them,
// and may set no others. TestEveryKeyIsClassified fails for a key that is neither here nor known to be a peer's own.
var allowed = slices.Concat(released, recent)

// released lists the keys that release 0.4.0 accepts in an invitation.
var released = strings.Fields(`
	access.allow
	topology.graph topology.degree topology.clusters topology.rewire topology.seed topology.undirected
	topology.edges topology.add_edges topology.members topology.slow
	topology.ignore_weights topology.vertices topology.add_named_edges
	train.task.dataset train.task.label train.task.kind train.task.scale train.task.classes train.task.columns
	train.task.missing train.task.test_fraction train.task.model train.task.batch
	train.task.ignore train.task.categorical
	train.goal train.min_peers train.batches train.compress train.balance train.tune
	train.recipe train.local_steps train.lr train.lr_schedule train.momentum train.weight_decay train.estimator
	train.wait train.late train.mix train.weights train.static_degrees train.participation
	train.quasi_global_momentum train.pulse train.budget train.normalise train.gamma train.rate_cap train.overlap
	train.gap train.full_w train.running_sums train.outer train.robust train.attackers train.codec train.share
	train.shards train.coding train.schedule train.stop train.seed
	data.samples data.batch data.partitions`)

// recent lists the other keys. An invitation omits them at their defaults, so that released agents can use it.
var recent = strings.Fields(`
	network.dead_after topology.forget_after train.min_bits worker.speakers worker.python`)

// Values of Invitation.Needs that are not paths.
const (
	NeedScript = "worker.command"
	NeedIndex  = "data.index"
)

// needs says how to supply each key that an invitation may ask for.
var needs = map[string]string{
	NeedScript:            "-- COMMAND                      the run's script and arguments, as in -- python3 train.py",
	NeedIndex:             "--set data.index=N              your entry of data.partitions, from 0; ask the inviter",
	"train.task.path":     "--set train.task.path=PATH      your data, in the same form as the inviter's",
	"train.task.scale_by": "--set train.task.scale_by=FILE  a copy of the inviter's file for scaling the columns",
	"train.initial":       "--set train.initial=FILE        a copy of the inviter's initial model",
	"topology.file":       "--set topology.file=FILE        a copy of the inviter's graph file",
}

// Describe returns the arguments of starling join that supply a need, and their meaning.
func Describe(need string) string { return needs[need] }

// MaxPeers is the largest number of addresses in an invitation.
const MaxPeers = 8

const (
	keyBytes  = 32
	maxString = 512
	maxDepth  = 4
)

var (
	address = regexp.MustCompile(`^[\w./:\[\]-]+$`)
	keyName = regexp.MustCompile(`^[a-z_]+$`)
)

// New returns an invitation with the name, the shared settings and the needs of a run, which a training script or a
// built-in model trains.
func New(c *config.Config, script bool) (*Invitation, error) {
	inv := &Invitation{Run: c.Run}
	spec := c.Train.Spec()
	tuned := !script && spec.Tune && spec.IsTable()
	applies := func(key string) bool {
		if key == "train.tune" || key == "train.lr" { // a learning rate turns tuning off
			return tuned == (key == "train.tune")
		}
		if key == "train.batches" || key == "train.min_bits" { // released agents can join a run without a clock
			return c.Train.Clocked()
		}
		return !script || !strings.HasPrefix(key, "train.task.")
	}
	values, defaults := map[string]any{}, config.Default()
	for _, key := range allowed {
		value, ok := settings.Get(c, defaults, key)
		usual, _ := settings.Get(defaults, defaults, key)
		omitted := slices.Contains(recent, key) && reflect.DeepEqual(value, usual)
		if ok && applies(key) && !omitted {
			values[key] = value
		}
	}
	for _, key := range slices.Sorted(maps.Keys(needs)) {
		_, needed := settings.Get(c, defaults, key)
		switch key {
		case NeedScript:
			needed = script
		case NeedIndex:
			needed = len(c.Data.Partitions) > 1
		}
		if needed && applies(key) {
			inv.Needs = append(inv.Needs, key)
		}
	}
	text, err := json.Marshal(values) // gives the values the types that Decode returns
	if err != nil {
		return nil, fmt.Errorf("encode the run's settings: %w", err)
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return inv, decoder.Decode(&inv.Settings)
}

// Adopt replaces the settings and the needs with those of other, except at and around the keys in keep.
func (inv *Invitation) Adopt(other *Invitation, keep []string) {
	adopts := func(key string) bool {
		return !slices.ContainsFunc(keep, func(kept string) bool {
			return strings.HasPrefix(key+".", kept+".") || strings.HasPrefix(kept, key+".")
		})
	}
	maps.DeleteFunc(inv.Settings, func(key string, _ any) bool { return adopts(key) })
	for key, value := range other.Settings {
		if adopts(key) {
			inv.Settings[key] = value
		}
	}
	inv.Needs = slices.DeleteFunc(inv.Needs, adopts)
	for _, need := range other.Needs {
		if adopts(need) {
			inv.Needs = append(inv.Needs, need)
		}
	}
}

// check enforces the limits of an invitation. Package config checks the meaning of the values later.
func (inv *Invitation) check() error {
	if inv.Run == "" || !printable(inv.Run) {
		return fmt.Errorf("the run's name %+.40q is empty, too long or not printable", inv.Run)
	}
	if len(inv.Key) != 0 && len(inv.Key) != keyBytes {
		return fmt.Errorf("the run key has %d bytes instead of %d", len(inv.Key), keyBytes)
	}
	if n := len(inv.Peers); n == 0 || n > MaxPeers {
		return fmt.Errorf("it has %d addresses, and needs 1 to %d", n, MaxPeers)
	}
	for _, peer := range inv.Peers {
		if !address.MatchString(peer) || len(peer) > maxString || strings.Contains(peer, "/unix/") {
			return fmt.Errorf("%+.80q is not a network address", peer)
		}
	}
	for i, need := range inv.Needs {
		if needs[need] == "" || slices.Contains(inv.Needs[:i], need) {
			return fmt.Errorf("it asks for %+.40q; upgrade starling if the inviter's is newer", need)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(inv.Settings)) {
		if !slices.Contains(allowed, key) {
			return fmt.Errorf("it sets %+.40q, which an invitation may not; upgrade starling if the inviter's is newer", key)
		}
		if err := checkValue(inv.Settings[key], maxDepth); err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
	}
	return nil
}

func checkValue(value any, depth int) error {
	var below []any
	switch v := value.(type) {
	case bool, json.Number:
	case string:
		if !printable(strings.Map(dropSpelling, v)) || len(v) > maxString || !utf8.ValidString(v) {
			return fmt.Errorf("%+.40q is too long or not printable", v)
		}
	case []any:
		below = v
	case map[string]any:
		for name, item := range v {
			if !keyName.MatchString(name) {
				return fmt.Errorf("%+.40q is not a key", name)
			}
			below = append(below, item)
		}
	default:
		return errors.New("a value is missing")
	}
	if len(below) > 0 && depth == 0 {
		return errors.New("the value is nested too deeply")
	}
	for _, item := range below {
		if err := checkValue(item, depth-1); err != nil {
			return err
		}
	}
	return nil
}

// dropSpelling drops the invisible characters that the names of columns and classes may need: joiners, direction marks,
// soft hyphens and spaces without width. Overrides of the direction are not among them.
func dropSpelling(r rune) rune {
	if strings.ContainsRune("\u00ad\u061c\u180e\u200b\u200c\u200d\u200e\u200f\u2060", r) {
		return -1
	}
	return r
}

// printable reports whether text is short and safe to show on a terminal.
func printable(text string) bool {
	return len(text) <= maxString && utf8.ValidString(text) &&
		!strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsGraphic(r) })
}
