package backup

import (
	"os"
	"testing"

	"orch/agent/backup/localcopy"
	"orch/agent/runtime/process"
	"orch/internal/child"
)

func TestMain(m *testing.M) {
	child.Dispatch(child.Table{child.Shim: process.ShimMain, child.LocalCopy: localcopy.Main})
	os.Exit(m.Run())
}
