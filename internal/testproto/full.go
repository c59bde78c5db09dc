// Package testproto fills messages with values. It is only for tests, and imports nothing of orch: Go compiles every
// package between a tested one and its test's imports a second time.
package testproto

import (
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Full sets every field of m, at any depth, and returns m. A message that contains itself is filled only once, and of
// a oneof the last field stays.
func Full[M proto.Message](m M) M {
	setAll(m.ProtoReflect(), nil)
	return m
}

// setAll fills m. outer has the types of the messages around it. The values 5 and "a" are non-zero for every type.
func setAll(m protoreflect.Message, outer []protoreflect.FullName) {
	d := m.Descriptor()
	if slices.Contains(outer, d.FullName()) {
		return
	}
	nonZero := func(f protoreflect.FieldDescriptor, empty protoreflect.Value) protoreflect.Value {
		if f.Message() == nil {
			return scalarOf(f, 5, "a")
		}
		setAll(empty.Message(), append(outer, d.FullName()))
		return empty
	}
	for i := range d.Fields().Len() {
		switch f := d.Fields().Get(i); {
		case f.IsMap():
			entries := m.Mutable(f).Map()
			entries.Set(scalarOf(f.MapKey(), 5, "a").MapKey(), nonZero(f.MapValue(), entries.NewValue()))
		case f.IsList():
			list := m.Mutable(f).List()
			list.Append(nonZero(f, list.NewElement()))
		default:
			m.Set(f, nonZero(f, m.NewField(f)))
		}
	}
}
