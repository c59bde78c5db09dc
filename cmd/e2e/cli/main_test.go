// Package cli tests the commands of the real program on a cluster of one host. Its tasks are plain processes.
package cli

import (
	"os"
	"testing"

	"orch/cmd/e2e"
)

func TestMain(m *testing.M) { os.Exit(e2e.Main(m)) }
