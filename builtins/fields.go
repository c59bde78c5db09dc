package builtins

import (
	"maps"
	"slices"

	"go.starlark.net/starlark"
	"go.starlark.net/starlarkstruct"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/internal/span"
)

// ServiceStruct returns the fields of a service as service() names them, those
// of its task, placement and job included.
func ServiceStruct(s *api.ServiceSpec) *starlarkstruct.Struct {
	return starlarkstruct.FromStringDict(starlark.String("service"), serviceFields(s))
}

func serviceFields(s *api.ServiceSpec) starlark.StringDict {
	d := starlark.StringDict{}
	for _, m := range []proto.Message{s.GetJob(), s.GetPlacement(), s.GetTask(), s} {
		MessageStruct(m.ProtoReflect()).ToStringDict(d)
	}
	for _, flat := range []string{"task", "placement", "job"} {
		delete(d, flat)
	}
	return d
}

// MessageStruct returns a message as a struct of its fields. Durations become
// text such as "10s", maps become dicts in the order of their keys.
func MessageStruct(m protoreflect.Message) *starlarkstruct.Struct {
	d := starlark.StringDict{}
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		d[string(f.Name())] = fieldValue(m, f)
	}
	return starlarkstruct.FromStringDict(starlark.String(m.Descriptor().Name()), d)
}

func fieldValue(m protoreflect.Message, f protoreflect.FieldDescriptor) starlark.Value {
	v := m.Get(f)
	switch {
	case f.IsMap():
		all := map[string]protoreflect.Value{}
		v.Map().Range(func(k protoreflect.MapKey, x protoreflect.Value) bool {
			all[k.String()] = x
			return true
		})
		return DictOf(all, plainValue)
	case f.IsList():
		l := starlark.NewList(nil)
		for i := range v.List().Len() {
			l.Append(plainValue(v.List().Get(i)))
		}
		return l
	case f.Kind() == protoreflect.MessageKind && !m.Has(f):
		return starlark.None
	}
	return plainValue(v)
}

func plainValue(v protoreflect.Value) starlark.Value {
	switch x := v.Interface().(type) {
	case bool:
		return starlark.Bool(x)
	case int32:
		return starlark.MakeInt(int(x))
	case int64:
		return starlark.MakeInt64(x)
	case uint32:
		return starlark.MakeUint64(uint64(x))
	case uint64:
		return starlark.MakeUint64(x)
	case float64:
		return starlark.Float(x)
	case []byte:
		return starlark.String(x)
	case protoreflect.Message:
		if d, ok := x.Interface().(*durationpb.Duration); ok {
			return starlark.String(DurationText(d))
		}
		return MessageStruct(x)
	}
	return starlark.String(v.String())
}

// DurationText returns a duration as text, "5m" where Go has "5m0s".
func DurationText(d *durationpb.Duration) string { return span.Format(d.AsDuration()) }

// ListOf returns a list of the values of all elements.
func ListOf[T any, V starlark.Value](all []T, value func(T) V) *starlark.List {
	values := make([]starlark.Value, len(all))
	for i, x := range all {
		values[i] = value(x)
	}
	return starlark.NewList(values)
}

// DictOf returns a dict of the values of all entries, in the order of their keys.
func DictOf[T any](all map[string]T, value func(T) starlark.Value) *starlark.Dict {
	d := starlark.NewDict(len(all))
	for _, key := range slices.Sorted(maps.Keys(all)) {
		_ = d.SetKey(starlark.String(key), value(all[key])) // it isn't frozen yet
	}
	return d
}

// Frozen freezes a value and returns it.
func Frozen(v starlark.Value) starlark.Value {
	v.Freeze()
	return v
}
