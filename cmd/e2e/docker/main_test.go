// Package docker tests the real program on a cluster of one host, with containers in this machine's Docker.
package docker

import (
	"os"
	"testing"

	"orch/cmd/e2e"
)

func TestMain(m *testing.M) { os.Exit(e2e.Main(m)) }
