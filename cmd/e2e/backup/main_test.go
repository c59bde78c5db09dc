// Package backup tests backups and restores of volumes with the real program and restic, on a cluster of one host.
//
//orch:covers cmd/e2e/backup agent/backup agent/volume engine/backup engine/volume internal/restic
//orch:covers playbooks/lib/presets.star cmd/orch/manage/backup* cmd/orch/manage/volume*
package backup

import (
	"os"
	"testing"

	"orch/cmd/e2e"
)

func TestMain(m *testing.M) { os.Exit(e2e.Main(m)) }
