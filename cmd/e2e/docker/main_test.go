// Package docker tests the real program on a cluster of one host, with containers in this machine's Docker.
//
//orch:covers cmd/e2e/docker agent/runtime/docker agent/image agent/tunnel agent/dataplane/ingress engine/image
//orch:covers playbooks/compose cmd/internal/build cmd/orch/deploy cmd/orch/inside
package docker

import (
	"os"
	"testing"

	"orch/cmd/e2e"
)

func TestMain(m *testing.M) { os.Exit(e2e.Main(m)) }
