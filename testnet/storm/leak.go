package storm

import (
	"reflect"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/topology"
)

// largestContainer is the longest slice or map in a machine.
type largestContainer struct {
	path string
	len  int
	seen map[uintptr]bool
}

// findLargest walks a machine by reflection, so that new fields are covered automatically. It skips parameter vectors
// and shared data.
func findLargest(m any) largestContainer {
	e := largestContainer{seen: map[uintptr]bool{}}
	e.walk(reflect.ValueOf(m), "machine")
	return e
}

// sized lists fields whose size is bounded otherwise: a ledger keeps about a thousand weights, and the others depend
// on the model.
var sized = []string{"weights", "store", "data", "Data"}

// shared lists the types that all peers share.
var shared = []reflect.Type{reflect.TypeFor[*topology.Graph](), reflect.TypeFor[*consensus.Roster]()}

func (e *largestContainer) walk(v reflect.Value, path string) {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() || e.seen[v.Pointer()] || v.Type() == shared[0] || v.Type() == shared[1] {
			return
		}
		e.seen[v.Pointer()] = true
		e.walk(v.Elem(), path)
	case reflect.Interface:
		e.walk(v.Elem(), path)
	case reflect.Struct:
		for i := range v.NumField() {
			if name := v.Type().Field(i).Name; !slices.Contains(sized, name) {
				e.walk(v.Field(i), path+"."+name)
			}
		}
	case reflect.Map:
		e.note(v.Len(), path)
		for each := v.MapRange(); each.Next(); {
			e.walk(each.Value(), path+"[]")
		}
	case reflect.Slice, reflect.Array:
		switch v.Type().Elem().Kind() {
		case reflect.Float32, reflect.Float64, reflect.Uint8, reflect.Bool, reflect.Uint64, reflect.Int, reflect.String:
			if v.Type().Elem().Kind() != reflect.Float32 {
				e.note(v.Len(), path)
			}
			return
		}
		e.note(v.Len(), path)
		for i := range v.Len() {
			e.walk(v.Index(i), path+"[]")
		}
	}
}

func (e *largestContainer) note(length int, path string) {
	if length > e.len {
		e.len, e.path = length, path
	}
}
