package process

import (
	"crypto/rand"
	"os"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/agent/runtime/proctree"
	"orch/agent/task"
	"orch/engine/api"
)

func TestAServiceSetsTheVariableOfTheMark(t *testing.T) {
	for name, secretEnv := range map[string][]string{"plain": nil, "secret": {"ORCH_TASK"}} {
		t.Run(name, func(t *testing.T) {
			secrets, err := os.MkdirTemp("/dev/shm", "orch-test-")
			require.NoError(t, err)
			defer os.RemoveAll(secrets)
			r, err := New(Config{Cluster: secrets, Dir: t.TempDir(), SecretsDir: secrets})
			require.NoError(t, err)
			value := rand.Text()
			spec := &api.TaskSpec{Command: []string{"sleep", "1000"}, Env: map[string]string{"ORCH_TASK": value}}
			first := &task.Task{ID: "s/web.1#1", Spec: spec, SecretEnv: secretEnv}
			second := &task.Task{ID: "s/web.2#1", Spec: spec, SecretEnv: secretEnv}
			defer r.Remove(t.Context(), first.ID)
			defer r.Remove(t.Context(), second.ID)
			started, err := r.Start(t.Context(), first)
			require.NoError(t, err)
			pid, err := strconv.Atoi(started.RuntimeID)
			require.NoError(t, err)

			// A shim that was killed during the start leaves this state, so the next one kills what it has started.
			require.NoError(t, r.Prepare(t.Context(), second, nil))
			require.NoError(t, save(r.dir(second.ID), stateFile, state{}))
			require.NoError(t, launchShim(t.Context(), r.dir(second.ID)))
			require.Contains(t, proctree.Marked("ORCH_TASK="+value), pid, "the other replica runs, with its own env")

			var l launch
			require.NoError(t, load(r.dir(first.ID), launchFile, &l))
			l.Cgroup.Name += "-missing"
			require.Equal(t, []int{pid}, r.procs(&l, state{}), "it is found without its shim and its cgroup")
		})
	}
}
