package spec

import (
	"encoding/json"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// fieldText returns the value of a field as JSON, or "" if it is absent.
func fieldText(m protoreflect.Message, f protoreflect.FieldDescriptor) string {
	if !isPresent(m, f) {
		return ""
	}
	return valueText(f, m.Get(f))
}

func listText(f protoreflect.FieldDescriptor, l protoreflect.List) string {
	if l.Len() == 0 {
		return ""
	}
	var all []json.RawMessage
	for i := range l.Len() {
		all = append(all, json.RawMessage(valueText(f, l.Get(i))))
	}
	return plainJSON(all)
}

// valueText returns a value as JSON.
func valueText(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch f.Kind() {
	case protoreflect.MessageKind:
		return messageText(v.Message())
	case protoreflect.BytesKind:
		return quote(string(v.Bytes()))
	case protoreflect.StringKind:
		if f.Name() == "params_json" { // it is JSON already
			return v.String()
		}
		return quote(v.String())
	}
	return v.String()
}

func messageText(m protoreflect.Message) string {
	c := proto.Clone(m.Interface())
	clearOrigins(c.ProtoReflect())
	b, err := protojson.Marshal(c)
	if err != nil {
		return quote(err.Error())
	}
	// protojson adds spaces at random on purpose; compact them away.
	var raw any
	if json.Unmarshal(b, &raw) != nil {
		return string(b)
	}
	return plainJSON(raw)
}

func clearOrigins(m protoreflect.Message) {
	if f := m.Descriptor().Fields().ByName(originField); f != nil {
		m.Clear(f)
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.IsMap() || f.Kind() != protoreflect.MessageKind:
			return true // on to the next field
		case f.IsList():
			for i := range v.List().Len() {
				clearOrigins(v.List().Get(i).Message())
			}
		default:
			clearOrigins(v.Message())
		}
		return true
	})
}

func quote(s string) string {
	return plainJSON(s)
}

// plainJSON returns v as JSON for people, without the escapes that HTML needs.
func plainJSON(v any) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return err.Error()
	}
	return strings.TrimSuffix(b.String(), "\n")
}
