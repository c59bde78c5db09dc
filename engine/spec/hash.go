package spec

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"hash"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"orch/engine/api"
)

// Version returns the version of a service: 12 hex digits of the Hash of what its tasks run. The contents of the files
// that running tasks reload don't count, because a change to those must not replace the tasks.
func Version(t *api.TaskSpec) string {
	withoutReloadedContent := Revised(t, nil)
	return Hash(withoutReloadedContent)[:12]
}

// Hash returns a SHA-256 in hex over m's set fields in the order of their numbers, each as number,
// kind and value; map entries by key. A field with its zero value counts as absent, and so does a
// message in which nothing is set, so a field that is added to the schema later changes no hash. A
// duration of zero isn't absent, as it was set on purpose. Fields named `origin` are left out.
func Hash(m proto.Message) string {
	h := hasher{Hash: sha256.New()}
	h.message(m.ProtoReflect())
	return hex.EncodeToString(h.Sum(nil))
}

// hasher writes each item as a letter for its kind, and eight bytes with its value or its length. Stored versions
// depend on this encoding, so a change to it would replace all tasks.
type hasher struct {
	hash.Hash
	buf [9]byte
}

func (h *hasher) uint(kind byte, v uint64) {
	h.buf[0] = kind
	binary.BigEndian.PutUint64(h.buf[1:], v)
	h.Write(h.buf[:])
}

func (h *hasher) bytes(kind byte, b []byte) {
	h.uint(kind, uint64(len(b)))
	h.Write(b)
}

func (h *hasher) message(m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for _, f := range byNumber(fields) {
		if f.Name() == originField || !isPresent(m, f) {
			continue
		}
		h.uint('f', uint64(f.Number()))
		v := m.Get(f)
		switch {
		case f.IsMap():
			h.mapping(f, v.Map())
		case f.IsList():
			list := v.List()
			h.uint('l', uint64(list.Len()))
			for i := range list.Len() {
				h.value(f, list.Get(i))
			}
		default:
			h.value(f, v)
		}
	}
	h.uint('e', 0)
}

func (h *hasher) mapping(f protoreflect.FieldDescriptor, m protoreflect.Map) {
	h.uint('m', uint64(m.Len()))
	for _, k := range sortedKeys(m) {
		h.value(f.MapKey(), k.Value())
		h.value(f.MapValue(), m.Get(k))
	}
}

func (h *hasher) value(f protoreflect.FieldDescriptor, v protoreflect.Value) {
	switch f.Kind() {
	case protoreflect.MessageKind:
		h.message(v.Message())
	case protoreflect.StringKind:
		h.bytes('s', []byte(v.String()))
	case protoreflect.BytesKind:
		h.bytes('b', v.Bytes())
	case protoreflect.BoolKind:
		n := uint64(0)
		if v.Bool() {
			n = 1
		}
		h.uint('t', n)
	case protoreflect.DoubleKind, protoreflect.FloatKind:
		h.uint('d', math.Float64bits(v.Float()))
	case protoreflect.EnumKind:
		h.uint('n', uint64(v.Enum()))
	case protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.Fixed32Kind, protoreflect.Fixed64Kind:
		h.uint('u', v.Uint())
	default:
		h.uint('i', uint64(v.Int()))
	}
}

const originField = "origin"

// isPresent reports whether a field counts as present.
func isPresent(m protoreflect.Message, f protoreflect.FieldDescriptor) bool {
	if !m.Has(f) {
		return false
	}
	if !hasFields(f) { // a scalar, a list, a map, a duration or a time
		return true
	}
	// A message only counts if something in it does.
	part := m.Get(f).Message()
	return slices.ContainsFunc(byNumber(part.Descriptor().Fields()), func(g protoreflect.FieldDescriptor) bool {
		return g.Name() != originField && isPresent(part, g)
	})
}

// byNumber returns the fields in the order of their numbers; schemas declare them so already,
// except for fields that were added late.
func byNumber(fields protoreflect.FieldDescriptors) []protoreflect.FieldDescriptor {
	list := make([]protoreflect.FieldDescriptor, fields.Len())
	for i := range list {
		list[i] = fields.Get(i)
	}
	slices.SortFunc(list, func(a, b protoreflect.FieldDescriptor) int { return int(a.Number()) - int(b.Number()) })
	return list
}

func sortedKeys(m protoreflect.Map) []protoreflect.MapKey {
	keys := make([]protoreflect.MapKey, 0, m.Len())
	m.Range(func(k protoreflect.MapKey, _ protoreflect.Value) bool {
		keys = append(keys, k)
		return true
	})
	slices.SortFunc(keys, func(a, b protoreflect.MapKey) int { return cmp.Compare(a.String(), b.String()) })
	return keys
}
