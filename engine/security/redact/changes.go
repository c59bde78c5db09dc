package redact

import (
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/lazyregexp"
)

// specOfKind has the message whose fields a Change of each kind names.
var specOfKind = map[string]proto.Message{
	api.KindStack: &api.StackSpec{}, api.KindService: &api.ServiceSpec{}, api.KindJob: &api.ServiceSpec{},
	api.KindNetwork: &api.NetworkSpec{}, api.KindVolume: &api.VolumeSpec{}, api.KindSecret: &api.SecretSpec{},
	api.KindConfig: &api.ConfigSpec{},
}

// keyInPath matches the key of an element or an entry in a path such as "routes[a.test].headers[X]".
var keyInPath = lazyregexp.New(`\[[^]]*\]`)

// withholdChangedValues leaves the paths of a change's fields, and only those old and new sides that have no values.
func withholdChangedValues(c *api.Change) {
	for _, change := range c.Fields {
		field := fieldAt(specOfKind[c.Kind], change.Path)
		change.Old, change.New = withoutValues(field, change.Old), withoutValues(field, change.New)
	}
}

// fieldAt returns the field at a path, or the first one on the way that holds values. It returns nil if there is none.
func fieldAt(root proto.Message, path string) (f protoreflect.FieldDescriptor) {
	if root == nil {
		return nil
	}
	m := root.ProtoReflect().Descriptor()
	for name := range strings.SplitSeq(keyInPath.ReplaceAllString(path, ""), ".") {
		if m == nil {
			return nil
		}
		f = m.Fields().ByName(protoreflect.Name(name))
		if f == nil || classOf(f) == value {
			return f
		}
		m = messageOf(f)
	}
	return f
}

// withoutValues returns one side of the change to a field, which is nil if it is unknown.
func withoutValues(f protoreflect.FieldDescriptor, side string) string {
	switch {
	case side == "", side == "true", side == "false":
		return side // absent, or a switch; a value would be in quotes
	case f == nil, classOf(f) == value, holdsValues(messageOf(f), side):
		return strconv.Quote(spec.Withheld)
	}
	return side
}

// holdsValues reports whether the JSON of a message, whose type may be nil, has the name of a field with values.
func holdsValues(m protoreflect.MessageDescriptor, text string) bool {
	if m == nil {
		return false
	}
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		name := strconv.Quote(f.JSONName())
		_, rest, isPresent := strings.Cut(text, name)
		if isPresent && (classOf(f) == value || holdsValues(messageOf(f), rest)) {
			return true
		}
	}
	return false
}
