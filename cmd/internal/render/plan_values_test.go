package render

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/engine/api"
)

func TestPlansShowNoJSON(t *testing.T) {
	for _, c := range []struct{ path, value, want string }{
		{"task.stop_grace", `"300s"`, `task.stop_grace: "5m"`},
		{"task.env[a.stop_grace]", `"300s"`, `task.env[a.stop_grace]: "300s"`},
		{"task.env[U]", `"${orch:url:http:db:80}/a"`, `task.env[U]: "http://db:80/a"`},
		{"task.env[A]", `"{\"a\":1}\n\u001b"`, `task.env[A]: "{\"a\":1}\n\x1b"`},
		{"task.health", `{"command":["a","b"],"startPeriod":"120s"}`,
			`task.health: command = ["a", "b"], start_period = "2m"`},
		{"task", `{"env":{"stopGrace":"60s"}}`, `task: env = (stopGrace = "60s")`},
		{"update.params_json", `{"bake":"60s","n":9007199254740993}`,
			`update.params: bake = "60s", n = 9007199254740993`},
		{"update", `{"paramsJson":"{\"a\":null}"}`, `update: params = (a = None)`},
		{"of.a.newer.engine", `{"a":true}`, `of.a.newer.engine: a = true`},
		{"task.mounts[/d]", `{"source":"d-${orch:task:slot}"}`, `task.mounts[/d]: source = "d-{slot}"`},
		{"task.mounts[/run]", `{"mode":493}`, `task.mounts[/run]: mode = 0o755`},
		{"task.configs[/a].mode", `256`, `task.configs[/a].mode: 0o400`},
		{"replicas", `3 or so`, `replicas: 3 or so`},
	} {
		change := &api.Change{Kind: api.KindService, Fields: []*api.FieldChange{{Path: c.path, New: c.value}}}
		f := ChangedFields(change)[0]
		assert.Equal(t, c.want, f.Path+": "+f.New)
		assert.Empty(t, f.Old)
	}
}

func TestChangesOfCountsAndJobs(t *testing.T) {
	toNone := &api.FieldChange{Path: "replicas", Old: "1"}
	toGlobal := &api.FieldChange{Path: "mode", Old: `"replicated"`, New: `"global"`}
	var out strings.Builder
	PrintChanges(&out, []*api.Change{
		{Action: api.ChangeUpdate, Kind: api.KindService, Name: "a", Fields: []*api.FieldChange{toNone}},
		{Action: api.ChangeUpdate, Kind: api.KindService, Name: "b", Fields: []*api.FieldChange{toGlobal, toNone}},
		{Action: api.ChangeUpdate, Kind: api.KindJob, Name: "c", Effect: api.EffectRollout},
	})
	assert.Equal(t, `~ service a
    replicas: 1 -> 0
~ service b
    mode: "replicated" -> "global"
    replicas: 1 -> (none)
~ job c (the next run has the new version)
`, out.String())
}

func TestPlansOnlyShowScriptsThatAreEdited(t *testing.T) {
	const script = `["sh","-c","set -eu\na \"$1\"\nb\nc\nd\ne\n","SELECT 1"]`
	shown := func(from, to string) *api.FieldChange {
		field := &api.FieldChange{Path: "task.command", Old: from, New: to}
		return ChangedFields(&api.Change{Kind: api.KindService, Fields: []*api.FieldChange{field}})[0]
	}
	assert.Equal(t, `["sh", "-c", "… 6 lines …", "SELECT 1"]`, shown("", script).New)
	assert.Equal(t, `["sh", "-c", "… 6 lines …", "SELECT 1"]`, shown(script, "").Old)
	assert.Contains(t, shown(script, strings.Replace(script, "set -eu", "set -x", 1)).New, `set -x\na`)
}
