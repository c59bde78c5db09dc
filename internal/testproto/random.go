package testproto

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"pgregory.net/rapid"
)

// words are the values that Random gives to strings: names and ids that exist in a small world, and
// some that don't.
var words = []string{
	"", "a", "b", "app", "web", "db", "app/web", "app/db", "app/web.1", "app/web.2", "app/web.1#1", "app/web.1#2",
	"app/db.1#1", "app/web~1", "v1", "v2", "agent", "engine", "admin", "running", "up", "down", "drain", "stop",
	"start", "remove", "pause", "resume", "abort", "replicated", "global", "job", "succeeded", "rollback",
	"forward", "replace", "wait_healthy", "25%", "node.labels.x == a", "a\x00b", "é~9", "/", "@", "#",
}

// Random fills m with drawn values, with nested messages down to depth.
func Random(t *rapid.T, m proto.Message, depth int) { fill(t, m.ProtoReflect(), depth) }

func fill(t *rapid.T, m protoreflect.Message, depth int) {
	fields := m.Descriptor().Fields()
	if m.Descriptor().ParentFile().Package() == "google.protobuf" { // durations and times, of which not all are valid
		m.Set(fields.ByName("seconds"), protoreflect.ValueOfInt64(rapid.Int64Range(0, 9).Draw(t, "seconds")))
		return
	}
	for i := range fields.Len() {
		f := fields.Get(i)
		isTooDeep := f.Kind() == protoreflect.MessageKind && depth == 0 && !f.IsMap() // maps only get scalars
		if isTooDeep || rapid.IntRange(0, 2).Draw(t, "set") == 0 {
			continue
		}
		switch {
		case f.IsMap():
			for range rapid.IntRange(0, 2).Draw(t, "entries") {
				if f.MapValue().Kind() != protoreflect.MessageKind {
					m.Mutable(f).Map().Set(scalar(t, f.MapKey()).MapKey(), scalar(t, f.MapValue()))
				}
			}
		case f.IsList():
			for range rapid.IntRange(0, 3).Draw(t, "elements") {
				list := m.Mutable(f).List()
				if f.Kind() == protoreflect.MessageKind {
					fill(t, list.AppendMutable().Message(), depth-1)
				} else {
					list.Append(scalar(t, f))
				}
			}
		case f.Kind() == protoreflect.MessageKind:
			fill(t, m.Mutable(f).Message(), depth-1)
		default:
			m.Set(f, scalar(t, f))
		}
	}
}

func scalar(t *rapid.T, f protoreflect.FieldDescriptor) protoreflect.Value {
	if f.Kind() == protoreflect.StringKind {
		return scalarOf(f, 0, rapid.SampledFrom(words).Draw(t, "word"))
	}
	return scalarOf(f, rapid.IntRange(0, 9).Draw(t, "number"), "")
}

// scalarOf returns a value for a field: the word for a string, or else one that is derived from n, from 0 to 9.
func scalarOf(f protoreflect.FieldDescriptor, n int, word string) protoreflect.Value {
	switch f.Kind() {
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(word)
	case protoreflect.BytesKind:
		return protoreflect.ValueOfBytes([]byte{byte(n), 0xff})
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(n > 4)
	case protoreflect.EnumKind:
		return protoreflect.ValueOfEnum(protoreflect.EnumNumber(n + 1))
	case protoreflect.DoubleKind:
		return protoreflect.ValueOfFloat64(float64(n) / 4)
	case protoreflect.Int32Kind:
		return protoreflect.ValueOfInt32(int32(n) - 2) // some are negative
	case protoreflect.Int64Kind:
		return protoreflect.ValueOfInt64(int64(n) - 2)
	case protoreflect.Uint32Kind:
		return protoreflect.ValueOfUint32(uint32(n))
	}
	return protoreflect.ValueOfUint64(uint64(n))
}
