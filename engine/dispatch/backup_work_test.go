package dispatch

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestReplacedErrorLosesTheNodesCode(t *testing.T) {
	w := checkedWork(&api.BackupRun{Kind: api.RunBackup}, &api.BackupWork{
		Error: "the repository is damaged", ErrorCode: api.BackupErrorDamaged,
		Damage: &api.RepositoryDamage{Found: strings.Repeat("x", maxWorkDetails)},
	}, time.Now())
	require.Equal(t, "the node's report is too large", w.Error)
	require.Equal(t, api.BackupErrorOther, w.ErrorCode)
}
