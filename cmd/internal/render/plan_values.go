package render

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/lazyregexp"
	"orch/internal/span"
)

// The API has the values of changed fields as JSON. People get them much as a playbook has them.

// pathSeparator matches what follows a field's name in a path such as "ports[80].publish".
var pathSeparator = lazyregexp.New(`(?s)\[.*?\](\.|$)|\.`)

// readable returns a changed field of an object of some kind, with values for people.
func readable(kind string, f *api.FieldChange) *api.FieldChange {
	field, path := fieldAt(kind, f.Path), f.Path
	if isParams(field) {
		path = strings.TrimSuffix(path, "_json")
	}
	from, to := api.ReadableUrls(f.Old), api.ReadableUrls(f.New)
	if from == to { // a service's url() has replaced the same text, or the reverse
		from, to = f.Old, f.New
	}
	if strings.HasPrefix(path, "task.mounts") { // as in the names of volumes
		from, to = spec.Shown(from), spec.Shown(to)
	}
	// An edited script is shown whole, because its summary could hide the edit.
	if from == "" || to == "" {
		from, to = summarizeScripts(from), summarizeScripts(to)
	}
	return &api.FieldChange{Path: path, Old: jsonText(from, field), New: jsonText(to, field), Origin: f.Origin}
}

// jsonString matches a string in JSON, with its quotes.
var jsonString = lazyregexp.New(`"(?:[^"\\]|\\.)*"`)

// maxShownLines is the length up to which a string counts as a value rather than a script.
const maxShownLines = 5

// summarizeScripts replaces each string of many lines in a JSON text by the number of its lines.
func summarizeScripts(text string) string {
	return jsonString.ReplaceAllStringFunc(text, func(quoted string) string {
		var value string
		if err := json.Unmarshal([]byte(quoted), &value); err != nil {
			return quoted
		}
		lines := strings.Count(strings.TrimSpace(value), "\n") + 1
		if lines <= maxShownLines {
			return quoted
		}
		return fmt.Sprintf(`"… %d lines …"`, lines)
	})
}

// fieldAt returns the field at a path in an object of some kind, or nil if only a newer engine knows it.
func fieldAt(kind, path string) (field protoreflect.FieldDescriptor) {
	message := (&api.StackSpec{}).ProtoReflect().Descriptor()
	if kind == api.KindJob {
		kind = api.KindService
	}
	if list := message.Fields().ByTextName(kind + "s"); list != nil {
		message = list.Message()
	}
	for name := range strings.FieldsSeq(pathSeparator.ReplaceAllString(path, " ")) {
		if message == nil {
			return nil
		}
		field = message.Fields().ByTextName(name)
		if field == nil {
			return nil
		}
		message = field.Message()
	}
	return field
}

func isParams(field protoreflect.FieldDescriptor) bool {
	return field != nil && field.Name() == "params_json"
}

// Params returns parameters in JSON for people: `bake = "6h", count = 2`.
func Params(text string) string { return jsonText(api.ReadableUrls(text), nil) }

// jsonText returns a field's value for people. field may be nil. A text that isn't JSON stays as it is.
func jsonText(text string, field protoreflect.FieldDescriptor) string {
	var value any
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if !json.Valid([]byte(text)) || decoder.Decode(&value) != nil {
		return text
	}
	if object, ok := value.(map[string]any); ok && len(object) > 0 {
		return objectText(object, field)
	}
	return valueText(value, field)
}

func valueText(value any, field protoreflect.FieldDescriptor) string {
	switch value := value.(type) {
	case map[string]any:
		return "(" + objectText(value, field) + ")"
	case []any:
		var items []string
		for _, item := range value {
			items = append(items, valueText(item, field))
		}
		return "[" + strings.Join(items, ", ") + "]"
	case string:
		return stringText(value, field)
	case json.Number:
		if n, err := value.Int64(); err == nil && field != nil && field.Name() == "mode" { // as for chmod
			return "0o" + strconv.FormatInt(n, 8)
		}
		return value.String()
	case bool:
		return strconv.FormatBool(value)
	}
	return "None"
}

// stringText returns a JSON string for people. Protobuf also encodes 64-bit integers and durations as strings.
func stringText(value string, field protoreflect.FieldDescriptor) string {
	switch {
	case field == nil:
		return strconv.Quote(value)
	case field.Kind() == protoreflect.Int64Kind, field.Kind() == protoreflect.Uint64Kind:
		return value
	case isParams(field):
		return "(" + Params(value) + ")"
	case field.Message() != nil && field.Message().FullName() == "google.protobuf.Duration":
		if d, err := time.ParseDuration(value); err == nil {
			return strconv.Quote(span.Format(d))
		}
	}
	return strconv.Quote(value)
}

// objectText returns the fields of a message or the entries of a map, whose keys are a user's.
func objectText(object map[string]any, of protoreflect.FieldDescriptor) string {
	var items []string
	for _, key := range slices.Sorted(maps.Keys(object)) {
		var field protoreflect.FieldDescriptor
		if of != nil && of.Message() != nil && !of.IsMap() {
			field = of.Message().Fields().ByJSONName(key)
		}
		name := term.Line(key)
		if field != nil {
			name = strings.TrimSuffix(field.TextName(), "_json")
		}
		items = append(items, name+" = "+valueText(object[key], field))
	}
	return strings.Join(items, ", ")
}
