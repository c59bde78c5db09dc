package compose_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/schema"

	"orch/playbooks/compose"
)

// definition is a part of the schema of the Compose Specification.
type definition struct {
	Ref                  string                 `json:"$ref"`
	Properties           map[string]*definition `json:"properties"`
	PatternProperties    map[string]*definition `json:"patternProperties"`
	AdditionalProperties json.RawMessage        `json:"additionalProperties"`
	Items                json.RawMessage        `json:"items"`
	OneOf, AnyOf, AllOf  []*definition
	Defs                 map[string]*definition `json:"$defs"`
}

// keys calls each with the keys below a definition.
func keys(root, d *definition, path string, seen []string, each func(string)) {
	if name := strings.TrimPrefix(d.Ref, "#/$defs/"); name != "" && !slices.Contains(seen, name) {
		keys(root, root.Defs[name], path, append(slices.Clip(seen), name), each)
	}
	for _, x := range slices.Concat(d.OneOf, d.AnyOf, d.AllOf) {
		keys(root, x, path, seen, each)
	}
	for below, raw := range map[string]json.RawMessage{path: d.Items, path + "*.": d.AdditionalProperties} {
		var x definition
		if json.Unmarshal(raw, &x) == nil { // else it is true or false
			keys(root, &x, below, seen, each)
		}
	}
	for name, x := range d.Properties {
		each(path + name)
		keys(root, x, path+name+".", seen, each)
	}
	for name, x := range d.PatternProperties {
		if name != "^x-" && x != nil {
			keys(root, x, path+"*.", seen, each)
		}
	}
}

// TestSupport compares the table with the schema: each key has a row, or one of those above it says that it has no
// effect; and each row is about a key.
func TestSupport(t *testing.T) {
	var root definition
	if err := json.Unmarshal([]byte(schema.Schema), &root); err != nil {
		t.Fatal(err)
	}
	outcomes, known := map[string]compose.Outcome{}, map[string]bool{}
	for _, r := range compose.Support() {
		if outcomes[r.Key] != "" {
			t.Errorf("%s has two rows", r.Key)
		}
		if r.Text == "" {
			t.Errorf("%s has no text", r.Key)
		}
		outcomes[r.Key] = r.Outcome
	}
	keys(&root, &root, "", nil, func(key string) {
		known[key] = true
		if outcomes[key] != "" {
			return
		}
		for above := key; above != ""; {
			above = above[:max(0, strings.LastIndexByte(above, '.'))]
			if o := outcomes[above]; o != "" && o != compose.Mapped && o != compose.Same {
				return
			}
		}
		t.Errorf("the table lacks %s", key)
	})
	if len(known) < 300 {
		t.Errorf("the schema has only %d keys: has its form changed?", len(known))
	}
	for key := range outcomes {
		if !known[key] {
			t.Errorf("the Compose Specification has no key %s", key)
		}
	}
}
