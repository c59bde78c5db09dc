package status_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control/status"
)

func TestAnArchiveDoesNotAdviseUndoingADeliberateChange(t *testing.T) {
	adviceFor := func(advice string) string {
		warning := &api.Symptom{Kind: api.SymptomWarning, Task: "shop/db-archive.1#1", Advice: advice}
		return status.TaskProblem(&api.Service{Id: "shop/db-archive", Stack: "shop"}, warning).Advice
	}
	require.Regexp(t, "^run `orch exec shop/db-archive pitr dismiss` if .*undelete`, a recovery .*; otherwise, run",
		adviceFor("run `orch exec STACK/db-archive pitr restore end-6 --yes`"))
	require.Contains(t, adviceFor("run `orch exec STACK/db-archive pitr restore end-6 --yes`"), "has brought them back")
	require.Equal(t, "wait for it", adviceFor("wait for it"))
}
