package problem

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestAnArchiveDoesNotAdviseRedoingAnUndeletedRestore(t *testing.T) {
	adviceFor := func(advice string) string {
		warning := &api.ServiceProblem{Code: string(CodeTaskWarning), Advice: advice}
		return symptomFinding(subject(KindService, "shop/db-archive"), warning).Advice
	}
	require.Regexp(t, "^after `orch volume undelete`.*only dismiss this; otherwise, run",
		adviceFor("run `orch exec shop/db-archive pitr restore end-6 --yes`"))
	require.Equal(t, "wait for it", adviceFor("wait for it"))
}
