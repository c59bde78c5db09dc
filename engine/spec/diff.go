package spec

import (
	"cmp"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"orch/engine/api"
)

// Diff returns the fields in which two messages of one type differ, in the schema's order. A nil pointer of that type
// counts as an empty message, but an untyped nil panics. The elements of a list of messages are matched by their names
// (see elementKey), and the entries of a map by their keys. Other lists are compared as a whole.
//
// An origin is the place in a playbook that declares a message. Origins aren't compared, but each change gets the
// origin of the innermost message around it that the new side has. So a removed port points to its service, since its
// own line is gone. If that message only has an origin on the old side, the old origin is used.
func Diff(old, new proto.Message) []*api.FieldChange {
	d := differ{}
	d.message("", old.ProtoReflect(), new.ProtoReflect(), "")
	return d.changes
}

type differ struct{ changes []*api.FieldChange }

func (d *differ) add(path, old, new, origin string) {
	d.changes = append(d.changes, &api.FieldChange{Path: path, Old: old, New: new, Origin: origin})
}

// message compares the fields of two messages at a path. As in Hash, a field that holds an empty message counts as
// absent (see isPresent).
func (d *differ) message(path string, old, new protoreflect.Message, origin string) {
	origin = cmp.Or(originOf(new), originOf(old), origin)
	for _, f := range byNumber(new.Descriptor().Fields()) {
		if f.Name() == originField {
			continue
		}
		at := fieldPath(path, f)
		a := old.Get(f)
		b := new.Get(f)
		switch {
		case !isPresent(old, f) && !isPresent(new, f):
			continue
		case f.IsMap():
			d.mapping(at, f, a.Map(), b.Map(), origin)
		case f.IsList() && f.Kind() == protoreflect.MessageKind:
			d.list(at, a.List(), b.List(), origin)
		case f.IsList():
			if !a.Equal(b) {
				d.add(at, listText(f, a.List()), listText(f, b.List()), origin)
			}
		case hasFields(f):
			if isPresent(old, f) && isPresent(new, f) {
				d.message(at, a.Message(), b.Message(), origin)
			} else {
				d.add(at, fieldText(old, f), fieldText(new, f), cmp.Or(originOf(b.Message()), origin))
			}
		default:
			if old.Has(f) != new.Has(f) || !a.Equal(b) {
				d.add(at, fieldText(old, f), fieldText(new, f), origin)
			}
		}
	}
}

func (d *differ) mapping(path string, f protoreflect.FieldDescriptor, old, new protoreflect.Map, origin string) {
	for _, k := range sortedKeys(old) {
		if !new.Has(k) {
			d.add(fmt.Sprintf("%s[%s]", path, k.String()), valueText(f.MapValue(), old.Get(k)), "", origin)
		}
	}
	for _, k := range sortedKeys(new) {
		oldText := ""
		if old.Has(k) {
			oldText = valueText(f.MapValue(), old.Get(k))
		}
		if newText := valueText(f.MapValue(), new.Get(k)); newText != oldText {
			d.add(fmt.Sprintf("%s[%s]", path, k.String()), oldText, newText, origin)
		}
	}
}

func (d *differ) list(path string, old, new protoreflect.List, origin string) {
	oldKeys := elementKeys(old)
	oldByKey := map[string]protoreflect.Message{}
	for i, k := range oldKeys {
		oldByKey[k] = old.Get(i).Message()
	}
	inNew := map[string]bool{}
	for i, k := range elementKeys(new) {
		element := new.Get(i).Message()
		inNew[k] = true
		at := fmt.Sprintf("%s[%s]", path, k)
		if before, ok := oldByKey[k]; ok {
			d.message(at, before, element, origin)
		} else {
			d.add(at, "", messageText(element), cmp.Or(originOf(element), origin))
		}
	}
	for _, k := range oldKeys {
		if !inNew[k] {
			d.add(fmt.Sprintf("%s[%s]", path, k), messageText(oldByKey[k]), "", origin)
		}
	}
}

// elementKeys returns the names of the elements of a list; duplicates of a name get a number: "80",
// "80#2".
func elementKeys(l protoreflect.List) []string {
	all := make([]string, l.Len())
	times := map[string]int{}
	for i := range all {
		k := elementKey(l.Get(i).Message(), i)
		times[k]++
		// The second "80" becomes "80#2". This is a loop because an earlier element may really be named "80#2".
		for times[k] > 1 {
			k += fmt.Sprintf("#%d", times[k])
			times[k]++
		}
		all[i] = k
	}
	return all
}

// elementKey returns the name of the element at index i of a list of messages. For most types, that is the first
// identifying field that is set, or else the index. A UDP port gets a suffix, because TCP may use the same number.
func elementKey(m protoreflect.Message, i int) string {
	switch m := m.Interface().(type) {
	case *api.RouteSpec:
		return m.Host + strings.TrimSuffix(m.Path, "/")
	case *api.PlatformImage:
		return m.Platform
	case *api.BuildSecret:
		return m.Id
	}
	for _, name := range []protoreflect.Name{"name", "target", "service", "path", "port"} {
		if f := m.Descriptor().Fields().ByName(name); f != nil && m.Has(f) {
			k := m.Get(f).String()
			if p := m.Descriptor().Fields().ByName("protocol"); p != nil && m.Get(p).String() == "udp" {
				k += "/udp"
			}
			return k
		}
	}
	return fmt.Sprint(i)
}

func fieldPath(path string, f protoreflect.FieldDescriptor) string {
	if path == "" {
		return string(f.Name())
	}
	return path + "." + string(f.Name())
}

func originOf(m protoreflect.Message) string {
	if f := m.Descriptor().Fields().ByName(originField); f != nil {
		return m.Get(f).String()
	}
	return ""
}

// hasFields reports whether a field holds a single message whose own fields are compared one by one.
func hasFields(f protoreflect.FieldDescriptor) bool { return isSingleMessage(f) && !isTimeValue(f) }

func isSingleMessage(f protoreflect.FieldDescriptor) bool {
	return !f.IsList() && !f.IsMap() && f.Kind() == protoreflect.MessageKind
}

// isTimeValue reports whether the messages of a field count as single values, as durations and times do.
func isTimeValue(f protoreflect.FieldDescriptor) bool {
	return f.Message().FullName() == "google.protobuf.Duration" || f.Message().FullName() == "google.protobuf.Timestamp"
}
