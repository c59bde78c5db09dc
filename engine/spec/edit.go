package spec

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"orch/engine/api"
)

// Edit changes fields of a message. It is the inverse of Diff: it takes the paths that this returns, with new values in
// JSON, or empty ones to remove what is there. Texts and durations need no quotes.
func Edit(m proto.Message, changes []*api.FieldChange) error {
	// Removals come last, and in reverse order. Removing ports[80] turns ports[80#2] into ports[80], so a later path
	// would name the wrong element.
	var removals []*api.FieldChange
	for _, c := range changes {
		if c.New == "" {
			removals = append(removals, c)
		} else if err := edit(m.ProtoReflect(), c.Path, c.New); err != nil {
			return fmt.Errorf("cannot set %s to %s: %w", c.Path, c.New, err)
		}
	}
	for _, c := range slices.Backward(removals) {
		if err := edit(m.ProtoReflect(), c.Path, ""); err != nil {
			return fmt.Errorf("cannot remove %s: %w", c.Path, err)
		}
	}
	return nil
}

// edit sets what a path names in m to a value, or removes it if the value is empty.
func edit(m protoreflect.Message, path, value string) error {
	step, err := firstStep(path)
	if err != nil {
		return err
	}
	name, rest := step.field, step.rest
	f := m.Descriptor().Fields().ByName(protoreflect.Name(name))
	if f == nil || f.Name() == originField {
		return fmt.Errorf("there is no field %q among %s", name, strings.Join(fieldNames(m), ", "))
	}
	switch {
	case step.hasKey && f.IsMap() && rest == "":
		return editMapEntry(m, f, step.key, value)
	case step.hasKey:
		return editElement(m, f, step.key, rest, value)
	case rest != "" && !isSingleMessage(f):
		return fmt.Errorf("%s has no fields", name)
	case rest != "":
		return edit(m.Mutable(f).Message(), rest, value)
	case value == "":
		m.Clear(f)
		return nil
	}
	parsed, err := parseField(m, f, value)
	if err != nil {
		return err
	}
	if parsed.Has(f) {
		m.Set(f, parsed.Get(f))
	} else {
		m.Clear(f) // Set would panic for an empty value, such as [] or null
	}
	return nil
}

func editMapEntry(m protoreflect.Message, f protoreflect.FieldDescriptor, key, value string) error {
	mapKey := protoreflect.ValueOfString(key).MapKey()
	if value == "" {
		m.Mutable(f).Map().Clear(mapKey)
		return nil
	}
	parsed, err := parseField(m, f, fmt.Sprintf("{%s: %s}", quote(key), quoteIfNeeded(f.MapValue(), value)))
	if err != nil {
		return err
	}
	m.Mutable(f).Map().Set(mapKey, parsed.Get(f).Map().Get(mapKey))
	return nil
}

// editElement changes an element of a list of messages, or what the path rest names in that element.
func editElement(m protoreflect.Message, f protoreflect.FieldDescriptor, key, rest, value string) error {
	if !f.IsList() || f.Kind() != protoreflect.MessageKind {
		return fmt.Errorf("%s has no elements with names", f.Name())
	}
	list := m.Mutable(f).List()
	at := slices.Index(elementKeys(list), key)
	switch {
	case rest != "" && at < 0:
		return fmt.Errorf("there is no %s[%s]", f.Name(), key)
	case rest != "":
		return edit(list.Get(at).Message(), rest, value)
	case value == "" && at < 0:
		return nil
	case value == "":
		removeElement(list, at)
		return nil
	}
	parsed, err := parseField(m, f, "["+value+"]")
	switch {
	case err != nil:
		return err
	case !parsed.Has(f): // the value is only white space
		return errors.New("the element is empty")
	case at < 0:
		list.Append(parsed.Get(f).List().Get(0))
	default:
		list.Set(at, parsed.Get(f).List().Get(0))
	}
	return nil
}

func removeElement(list protoreflect.List, at int) {
	last := list.Len() - 1
	for i := at; i < last; i++ {
		list.Set(i, list.Get(i+1))
	}
	list.Truncate(last)
}

// parseField returns a message like m with one field, whose value is given in JSON.
func parseField(m protoreflect.Message, f protoreflect.FieldDescriptor, value string) (protoreflect.Message, error) {
	out := m.New()
	if f.Name() == "params_json" { // as Diff shows it
		out.Set(f, protoreflect.ValueOfString(value))
		return out, nil
	}
	if !f.IsMap() && !f.IsList() {
		value = quoteIfNeeded(f, value)
	}
	text := fmt.Sprintf("{%s: %s}", quote(string(f.Name())), value)
	if err := protojson.Unmarshal([]byte(text), out.Interface()); err != nil {
		return nil, fmt.Errorf("it is not a %s", describeType(f))
	}
	return out, nil
}

// quoteIfNeeded returns a value as JSON, though texts may be written without quotes.
func quoteIfNeeded(f protoreflect.FieldDescriptor, value string) string {
	isTime := f.Kind() == protoreflect.MessageKind && isTimeValue(f)
	needsQuotes := f.Kind() == protoreflect.StringKind || isTime
	isQuoted := strings.HasPrefix(value, `"`) && json.Valid([]byte(value))
	if needsQuotes && !isQuoted {
		return quote(value)
	}
	return value
}

func describeType(f protoreflect.FieldDescriptor) string {
	switch {
	case f.IsList():
		return `list in JSON, such as ["a", "b"]`
	case f.IsMap(), f.Kind() == protoreflect.MessageKind && !isTimeValue(f):
		return "JSON object with the fields that `orch service inspect` shows"
	case f.Kind() == protoreflect.MessageKind:
		return "duration, such as 1.5s"
	case f.Kind() == protoreflect.BoolKind:
		return "boolean: true or false"
	}
	return "number"
}

// pathStep is the start of a path. "ports[80].mode" has the field "ports", the key "80" and the rest "mode".
type pathStep struct {
	field  string
	key    string // it may be empty, or contain dots
	hasKey bool
	rest   string
}

func firstStep(path string) (pathStep, error) {
	end := strings.IndexAny(path, ".[")
	if end < 0 {
		return pathStep{field: path}, nil
	}
	field, after := path[:end], path[end+1:]
	if path[end] == '.' {
		return pathStep{field: field, rest: after}, nil
	}
	if key, rest, ok := strings.Cut(after, "]."); ok {
		return pathStep{field: field, key: key, hasKey: true, rest: rest}, nil
	}
	if key, ok := strings.CutSuffix(after, "]"); ok {
		return pathStep{field: field, key: key, hasKey: true}, nil
	}
	return pathStep{}, fmt.Errorf("%s has no closing bracket", path)
}

func fieldNames(m protoreflect.Message) (all []string) {
	for _, f := range byNumber(m.Descriptor().Fields()) {
		if f.Name() != originField {
			all = append(all, string(f.Name()))
		}
	}
	return all
}
