package state

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"orch/engine/api"
)

// A copy of a row has all of its fields, also those that are added later.
func TestShallowCopies(t *testing.T) {
	task, release, service, rollout := &api.Task{}, &api.Release{}, &api.Service{}, &api.Rollout{}
	for row, shallow := range map[proto.Message]func() proto.Message{
		task:    func() proto.Message { return shallowTask(task) },
		release: func() proto.Message { return shallowRelease(release) },
		service: func() proto.Message { return shallowService(service) },
		rollout: func() proto.Message { return shallowRollout(rollout) },
	} {
		setAll(row.ProtoReflect())
		row.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, _ protoreflect.Value) bool {
			if !shallow().ProtoReflect().Has(f) {
				t.Errorf("the copy lacks %s", f.FullName())
			}
			return true
		})
	}
}

// setAll gives each field of a message a value.
func setAll(m protoreflect.Message) {
	for i := range m.Descriptor().Fields().Len() {
		switch f := m.Descriptor().Fields().Get(i); {
		case f.IsList():
			l := m.Mutable(f).List()
			l.Append(l.NewElement())
		case f.IsMap():
			v := m.Mutable(f).Map()
			v.Set(f.MapKey().Default().MapKey(), v.NewValue())
		case f.Message() != nil:
			m.Mutable(f)
		case f.Kind() == protoreflect.StringKind:
			m.Set(f, protoreflect.ValueOfString("x"))
		case f.Kind() == protoreflect.BytesKind:
			m.Set(f, protoreflect.ValueOfBytes([]byte("x")))
		case f.Kind() == protoreflect.BoolKind:
			m.Set(f, protoreflect.ValueOfBool(true))
		case f.Kind() == protoreflect.EnumKind:
			m.Set(f, protoreflect.ValueOfEnum(1))
		case f.Kind() == protoreflect.Int32Kind:
			m.Set(f, protoreflect.ValueOfInt32(1))
		case f.Kind() == protoreflect.Uint32Kind:
			m.Set(f, protoreflect.ValueOfUint32(1))
		case f.Kind() == protoreflect.Uint64Kind:
			m.Set(f, protoreflect.ValueOfUint64(1))
		default:
			panic("add a value for " + f.FullName())
		}
	}
}
