package redact

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"

	"orch/engine/api"
)

// classes returns the class of each field with text that a viewer can get, or a deployment can print, by its name.
func classes() map[string]class {
	all := map[string]class{}
	seen := map[protoreflect.FullName]bool{}
	var add func(protoreflect.MessageDescriptor)
	add = func(m protoreflect.MessageDescriptor) {
		if m == nil || seen[m.FullName()] {
			return
		}
		seen[m.FullName()] = true
		for i := range m.Fields().Len() {
			f := m.Fields().Get(i)
			if isText(f) {
				all[string(m.Name())+"."+string(f.Name())] = classOf(f)
			}
			add(messageOf(f))
		}
	}
	for procedure, method := range api.Methods() {
		if api.PolicyOf(procedure).GetCaller() == api.MethodPolicy_VIEWER {
			add(method.Output())
		}
	}
	add((&api.ApplyResponse{}).ProtoReflect().Descriptor())
	add((&api.RotateSecretResponse{}).ProtoReflect().Descriptor())
	return all
}

func TestEveryFieldIsClassified(t *testing.T) {
	text, err := os.ReadFile("testdata/shape.txt")
	require.NoError(t, err)
	isShape := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		message, fields, _ := strings.Cut(line, ":")
		for field := range strings.FieldsSeq(fields) {
			isShape[message+"."+field] = true
		}
	}
	all := classes()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if all[name] == shape && !isShape[name] {
			t.Errorf("%s is new: add it to valueFields, to proseFields or, if every viewer may read it, to "+
				"testdata/shape.txt. If it can name another stack, also add it to the tables of stacks.go", name)
		}
	}
	for name := range isShape {
		require.Equal(t, shape, all[name], name)
	}
	for message, fields := range valueFields {
		for field := range strings.FieldsSeq(fields) {
			require.Contains(t, all, string(message)+"."+field)
		}
	}
}

func TestAChangeKeepsWhatIsNoValue(t *testing.T) {
	for path, c := range map[string]struct {
		side   string
		isKept bool
	}{
		"task.image":                  {`"app:2"`, true},
		"replicas":                    {"3", true},
		"pinned":                      {"true", true},
		"ports[80]":                   {`{"target":80}`, true},
		"routes[a.test]":              {`{"host":"a.test","requestHeaders":{"A":"b"}}`, false},
		"routes[a.test].headers[X.Y]": {`"b"`, false},
		"task.env[A]]":                {`"true"`, false},
		"task.sidecars[proxy]":        {`{"name":"proxy","task":{"env":{"A":"b"}}}`, false},
		"task.health.command":         {`["check"]`, false},
		"update.params_json":          {`{"a":1}`, false},
		"something new":               {`"b"`, false},
	} {
		change := &api.Change{Kind: api.KindService, Fields: []*api.FieldChange{{Path: path, New: c.side}}}
		got := Fields(change).Fields[0]
		require.Equal(t, c.isKept, got.New == c.side, path)
		require.Empty(t, got.Old, path)
	}
}
