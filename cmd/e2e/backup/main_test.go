// Package backup tests backups and restores of volumes with the real program and restic, on a cluster of one host.
package backup

import (
	"os"
	"testing"

	"orch/cmd/e2e"
)

func TestMain(m *testing.M) { os.Exit(e2e.Main(m)) }
