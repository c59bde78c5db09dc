package project_test

import (
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/schema"
	"go.yaml.in/yaml/v3"
)

// Each keyword of the Compose Specification's schema is checked. The texts are the same as in Compose, except for a
// key that isn't allowed.
func TestSchema(t *testing.T) {
	for service, want := range map[string]string{
		`{image: a, x-any: [1], ports: [80, "81"], cpu_percent: 100}`: "",

		`{image: 1}`:                        "services.web.image must be a string",
		`{cpu_count: 1.5}`:                  "services.web.cpu_count must be a string",
		`{init: []}`:                        "services.web.init must be a boolean or string",
		`{healthcheck: []}`:                 "services.web.healthcheck must be a mapping",
		`{cgroup: none}`:                    "services.web.cgroup value must be one of 'host', 'private'",
		`{container_name: "!"}`:             "container_name '!' does not match pattern '[a-zA-Z0-9][a-zA-Z0-9_.-]+'",
		`{cap_add: [A, B, A]}`:              "services.web.cap_add items at 0 and 2 are equal",
		`{cap_add: [A, 1]}`:                 "services.web.cap_add.1 must be a string",
		`{volumes: [{source: a}], a: 1}`:    "services.web.volumes.0 must be a string",
		`{provider: {}}`:                    "services.web.provider missing property 'type'",
		`{healthcheck: {b: 1, a: 1}}`:       "services.web.healthcheck additional properties 'a', 'b' not allowed",
		`{depends_on: {db: {}}}`:            "services.web.depends_on.db missing property 'condition'",
		`{labels: {a: []}}`:                 "services.web.labels.a must be a boolean, null, number or string",
		`{imgae: a}`:                        "services.web.imgae is not allowed here",
		`{command: a, working_dir: 1}`:      "services.web.working_dir must be a string",
		`{ulimits: {nofile: {soft: 1}}}`:    "services.web.ulimits.nofile must be a integer or string",
		`{environment: [A=1], dns: [a, 1]}`: "services.web.dns.1 must be a string",
	} {
		var model map[string]any
		if err := yaml.Unmarshal([]byte("services: {web: "+service+"}"), &model); err != nil {
			t.Fatal(err)
		}
		err := schema.Validate(model)
		if (err == nil) != (want == "") || err != nil && !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", service, err, want)
		}
	}
}
