package spec_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/testproto"
)

// named gives the elements of lists a name, unless they have one: others are matched by their position.
func named(m protoreflect.Message) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Kind() == protoreflect.BytesKind: // only assignments have content
			m.Clear(f)
		case f.IsMap() || f.Kind() != protoreflect.MessageKind:
		case !f.IsList():
			named(v.Message())
		default:
			for i := range v.List().Len() {
				element := v.List().Get(i).Message()
				for _, name := range []protoreflect.Name{"name", "service", "host", "target"} {
					switch f := element.Descriptor().Fields().ByName(name); {
					case f != nil && f.Kind() == protoreflect.StringKind:
						element.Set(f, protoreflect.ValueOfString(fmt.Sprint("x", i)))
					case f != nil:
						element.Set(f, protoreflect.ValueOfUint32(uint32(1+i)))
					}
				}
				named(element)
			}
		}
		return true
	})
}

// What Diff returns for two services, Edit applies to the first one. The order of a list may differ.
func TestEditIsTheInverseOfDiff(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := &api.ServiceSpec{}, &api.ServiceSpec{}
		testproto.Random(t, a, 3)
		testproto.Random(t, b, 3)
		named(a.ProtoReflect())
		named(b.ProtoReflect())
		changes := spec.Diff(a, b)
		edited := proto.CloneOf(a)
		if err := spec.Edit(edited, changes); err != nil {
			t.Fatal(err)
		}
		if left := spec.Diff(edited, b); len(left) > 0 {
			t.Fatalf("after %v\nthere is still %v", changes, left)
		}
	})
}

func TestEdit(t *testing.T) {
	service := func() *api.ServiceSpec {
		return &api.ServiceSpec{Name: "web", Replicas: 2, Task: &api.TaskSpec{
			Image: "nginx:1", Env: map[string]string{"A.B": "1"}, Command: []string{"x"},
		}, Ports: []*api.PortSpec{{Target: 80, Publish: 8080}, {Target: 443}}}
	}
	for _, row := range []struct{ path, value, want string }{
		{"task.image", "nginx:2", ""},
		{"task.image", `"nginx:2"`, ""},
		{"task.env[A.B]", "true", ""},
		{"task.env[A.B]", "", ""},
		{"task.env[C]", "1=2", ""},
		{"task.stop_grace", "1.5s", ""},
		{"task.command", `["a", "b"]`, ""},
		{"task.command", "[]", ""},
		{"task.env", "{}", ""},
		{"task.resources", "null", ""},
		{"ports[80]", " ", "the element is empty"},
		{"ports[80].publish", "9090", ""},
		{"ports[80]", "", ""},
		{"ports[81]", "", ""},
		{"replicas", "many", "cannot set replicas to many: it is not a number"},
		{"task.stop_grace", "soon", "it is not a duration, such as 1.5s"},
		{"task.command", "a b", `it is not a list in JSON, such as ["a", "b"]`},
		{"task.init", "perhaps", "it is not a boolean: true or false"},
		{"task.resources", "7", "it is not a JSON object"},
		{"task.imgae", "x", `there is no field "imgae" among runtime, image, entrypoint`},
		{"task.env[A", "x", "env[A has no closing bracket"},
		{"task.image.tag", "x", "image has no fields"},
		{"replicas[1]", "x", "replicas has no elements with names"},
		{"ports[81].publish", "1", "there is no ports[81]"},
		{"origin", "x", `there is no field "origin"`},
	} {
		s := service()
		err := spec.Edit(s, []*api.FieldChange{{Path: row.path, New: row.value}})
		if row.want == "" && err != nil || row.want != "" && (err == nil || !strings.Contains(err.Error(), row.want)) {
			t.Errorf("%s = %s: got %v, want %q", row.path, row.value, err, row.want)
		}
	}
}
