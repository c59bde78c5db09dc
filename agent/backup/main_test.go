package backup

import (
	"os"
	"testing"

	"orch/agent/backup/localcopy"
	"orch/agent/runtime/process"
)

func TestMain(m *testing.M) {
	if process.IsShim(os.Args) {
		process.ShimMain()
	}
	if localcopy.Is(os.Args) {
		localcopy.Main()
	}
	os.Exit(m.Run())
}
