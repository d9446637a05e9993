package invitation

import (
	textual "encoding"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/settings"
)

// own lists the keys that each peer chooses for itself, and that cannot change what the run computes.
var own = strings.Fields(`
	version name identity.key_file
	network.listen network.announce network.discovery.mdns network.address_book network.relay network.relay_limit
	network.upload_limit network.download_limit network.upload
	train.eval_every train.task.decimal train.task.encoding train.task.quote train.task.min_rows
	worker.kind worker.env worker.restarts worker.socket worker.memory worker.timeout worker.overlap worker.compute
	checkpoint observe testnet`)

// fields lists the keys for which an invitation has a field of its own.
var fields = []string{"run", "access.key_file", "network.peers"}

// walk calls visit for each key of the configuration that has no keys below it. It passes the value, for which it
// allocates the entries of lists and the targets of pointers.
func walk(key string, v reflect.Value, visit func(key string, v reflect.Value)) {
	switch {
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		walk(key, v.Elem(), visit)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		walk(key, v.Index(0), visit)
	case v.Kind() == reflect.Struct && !v.Type().Implements(reflect.TypeFor[textual.TextMarshaler]()):
		for field, value := range v.Fields() {
			if name, _, _ := strings.Cut(field.Tag.Get("yaml"), ","); name != "-" && field.IsExported() {
				walk(strings.Trim(key+"."+name, "."), value, visit)
			}
		}
	default:
		visit(key, v)
	}
}

func TestEveryKeyIsClassified(t *testing.T) {
	classes := slices.Concat(allowed, slices.Collect(maps.Keys(needs)), fields, own)
	unused := slices.Clone(classes)
	walk("", reflect.ValueOf(&config.Config{}).Elem(), func(key string, v reflect.Value) {
		covers := func(class string) bool { return strings.HasPrefix(key+".", class+".") }
		matches := slices.DeleteFunc(slices.Clone(classes), func(class string) bool { return !covers(class) })
		if len(matches) != 1 {
			t.Errorf("%s is listed as %q: add it to recent if peers must agree on it, to needs if it names a file, "+
				"or else to own", key, matches)
		}
		unused = slices.DeleteFunc(unused, covers)
		isLocal := v.Type() == reflect.TypeFor[settings.Path]() || v.Kind() == reflect.Map
		if isLocal && slices.ContainsFunc(allowed, covers) {
			t.Errorf("an invitation must not set %s", key)
		}
	})
	if len(unused) > 0 {
		t.Errorf("the keys %q do not exist", unused)
	}
}

// Released agents refuse an invitation with a key that they do not know, even at its default.
func TestAnInvitationHasRecentKeysOnlyIfTheRunSetsThem(t *testing.T) {
	for sections, want := range map[string]string{
		"train: {goal: sooner, batches: auto, min_bits: 4}\nnetwork: {dead_after: 5s}": "",
		"train: {goal: better, min_bits: 32}":                                          "",
		"train: {goal: sooner, min_bits: 32}\nworker: {speakers: [a]}":                 "train.min_bits worker.speakers",
	} {
		_, token := invite(t, sections)
		inv, err := Decode(token)
		if err != nil {
			t.Fatal(err)
		}
		maps.DeleteFunc(inv.Settings, func(key string, _ any) bool { return slices.Contains(released, key) })
		if got := strings.Join(slices.Sorted(maps.Keys(inv.Settings)), " "); got != want {
			t.Errorf("%s\nhas the recent keys %q, want %q", sections, got, want)
		}
	}
}

func TestAdoptKeepsOnlyTheNamedKeys(t *testing.T) {
	inv := &Invitation{
		Settings: map[string]any{"train.goal": "sooner", "train.stop": "file", "train.task.model": "file"},
		Needs:    []string{NeedIndex, "train.task.path"},
	}
	inv.Adopt(&Invitation{
		Settings: map[string]any{"train.min_bits": json.Number("32"), "train.stop": "agent", "train.task.batch": "agent"},
		Needs:    []string{NeedScript, "train.task.scale_by"},
	}, []string{"train.stop.time", "train.task", "train.min"})
	want := &Invitation{
		Settings: map[string]any{"train.min_bits": json.Number("32"), "train.stop": "file", "train.task.model": "file"},
		Needs:    []string{"train.task.path", NeedScript},
	}
	if !reflect.DeepEqual(inv, want) {
		t.Errorf("got %+v, want %+v", inv, want)
	}
}
