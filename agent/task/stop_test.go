package task_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/agent/task"
	"orch/engine/api"
)

func TestExplainKill(t *testing.T) {
	began := time.Unix(1e9, 0)
	late := began.Add(10 * time.Second)
	killed := task.Observed{ExitCode: 137, EndedAt: late}
	for name, c := range map[string]struct {
		spec *api.TaskSpec
		seen task.Observed
		want string
	}{
		"defaults":        {nil, killed, "killed after 10s because it ignored SIGTERM "},
		"short name":      {&api.TaskSpec{StopSignal: "int"}, killed, "ignored SIGINT "},
		"number":          {&api.TaskSpec{StopSignal: "3"}, killed, "ignored signal 3 "},
		"image's signal":  {nil, task.Observed{ExitCode: 137, EndedAt: late, StopSignal: "SIGQUIT"}, "SIGQUIT"},
		"behind a script": {nil, task.Observed{ExitCode: 143, EndedAt: late, OutlastedGrace: true}, "SIGTERM"},
		"own exit code":   {nil, task.Observed{ExitCode: 137, EndedAt: began.Add(time.Second)}, ""},
		"out of memory":   {nil, task.Observed{ExitCode: 137, EndedAt: late, Error: "killed: out of memory"}, ""},
		"slow runtime":    {nil, task.Observed{EndedAt: late}, ""},
		"no grace":        {&api.TaskSpec{StopGrace: durationpb.New(0)}, killed, ""},
		"asks for a kill": {&api.TaskSpec{StopSignal: "KILL"}, killed, ""},
	} {
		got := task.ExplainKill(c.spec, began, c.seen)
		assert.Contains(t, got, c.want, name)
		assert.Equal(t, c.want == "", got == "", name)
	}
}
