package cli

import (
	"testing"

	"orch/cmd/e2e"
)

func TestScript(t *testing.T) { e2e.RunScripts(t) }
