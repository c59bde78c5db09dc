// Package cluster tests several daemons of the real program. They share this machine's network and run plain processes,
// so the tests need only Go.
package cluster

import (
	"os"
	"testing"

	"orch/cmd/e2e"
)

func TestMain(m *testing.M) {
	if port := os.Getenv(servePort); port != "" {
		serve(port)
	}
	os.Exit(e2e.Main(m))
}
