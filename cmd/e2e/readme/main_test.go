// Package readme runs the commands that the README and the guides show, with the real program on a cluster of one host.
package readme

import (
	"os"
	"testing"

	"orch/cmd/e2e"
)

func TestMain(m *testing.M) { os.Exit(e2e.Main(m)) }
