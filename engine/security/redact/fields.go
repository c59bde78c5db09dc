package redact

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// class says what a field of the API with text in it is to a reader who may not see values.
type class string

const (
	// shape is what a stack consists of, and its state. Everybody who may see the stack may see it.
	shape class = "shape"
	// value is withheld. A map keeps its keys.
	value class = "value"
	// prose is free text, which may quote values.
	prose class = "prose"
)

// valueFields has the names of the fields of class value, by message. TestEveryFieldIsClassified fails for a new field.
var valueFields = map[protoreflect.Name]string{
	"AutoscaleSpec":       "params_json",
	"BackupSpec":          "dump restore before after",
	"BuildSpec":           "args command cache_from cache_to",
	"BundleFile":          "content",
	"ConfigSpec":          "content",
	"FieldChange":         "old new",
	"FileRef":             "content",
	"ForwardAuth":         "path url",
	"GetPlaybookResponse": "params_json",
	"HealthCheck":         "http_path http_headers command",
	"HistorySpec":         "spans replay",
	"Image":               "config",
	"JobRun":              "command",
	"LogPolicy":           "options",
	"NetworkSpec":         "labels",
	"NotifySpec":          "template",
	"Plan":                "params_json",
	"Probe":               "url query db command",
	"Release":             "params_json",
	"Rollout":             "params_json",
	"RolloutPolicy":       "params_json",
	"RouteSpec":           "headers request_headers",
	"SecretSource":        "command",
	"ServiceSpec":         "labels",
	"StackSpec":           "labels",
	"TaskSpec":            "entrypoint command env",
	"VolumeSpec":          "options",
	"Webhook":             "template",
}

// proseFields are the names of the fields of class prose, in any message.
var proseFields = strings.Fields(`advice amended args broken cause declares deploy_refusal doing error fix held hold_why
	last_failure message note problem reason reasons recheck_reason refusals reload_error reverts safe_advice
	stop_reason text waits_for warning warnings`)

func classOf(f protoreflect.FieldDescriptor) class {
	if slices.Contains(strings.Fields(valueFields[f.ContainingMessage().Name()]), string(f.Name())) {
		return value
	}
	if slices.Contains(proseFields, string(f.Name())) {
		return prose
	}
	return shape
}

// isText reports whether a field holds strings or bytes: one, a list, or the values of a map.
func isText(f protoreflect.FieldDescriptor) bool {
	if f.IsMap() {
		f = f.MapValue()
	}
	return f.Kind() == protoreflect.StringKind || f.Kind() == protoreflect.BytesKind
}

// messageOf returns the type of the messages that a field holds, or nil.
func messageOf(f protoreflect.FieldDescriptor) protoreflect.MessageDescriptor {
	if f.IsMap() {
		return f.MapValue().Message()
	}
	return f.Message()
}

// eachChild calls visit for each message that a field of m holds.
func eachChild(m protoreflect.Message, f protoreflect.FieldDescriptor, visit func(protoreflect.Message)) {
	switch v := m.Get(f); {
	case messageOf(f) == nil:
		return
	case f.IsMap():
		for _, child := range v.Map().Range {
			visit(child.Message())
		}
	case f.IsList():
		for i := range v.List().Len() {
			visit(v.List().Get(i).Message())
		}
	default:
		visit(v.Message())
	}
}

// eachText calls visit for each text that a field of m holds.
func eachText(m protoreflect.Message, f protoreflect.FieldDescriptor, visit func(string)) {
	switch v := m.Get(f); {
	case f.IsMap():
		for _, text := range v.Map().Range {
			visit(text.String())
		}
	case f.IsList():
		for i := range v.List().Len() {
			visit(textOf(v.List().Get(i)))
		}
	default:
		visit(textOf(v))
	}
}

func textOf(v protoreflect.Value) string {
	if content, isBytes := v.Interface().([]byte); isBytes {
		return string(content)
	}
	return v.String()
}

// editTexts replaces each text that a field of m holds.
func editTexts(m protoreflect.Message, f protoreflect.FieldDescriptor, edit func(string) string) {
	switch v := m.Get(f); {
	case f.IsMap():
		for key, text := range v.Map().Range {
			v.Map().Set(key, protoreflect.ValueOfString(edit(text.String())))
		}
	case f.IsList():
		for i := range v.List().Len() {
			v.List().Set(i, protoreflect.ValueOfString(edit(v.List().Get(i).String())))
		}
	case f.Kind() == protoreflect.BytesKind:
		m.Set(f, protoreflect.ValueOfBytes([]byte(edit(string(v.Bytes())))))
	default:
		m.Set(f, protoreflect.ValueOfString(edit(v.String())))
	}
}
