package api_test

import (
	"strings"
	"testing"

	"orch/engine/api"
)

func TestCheckCommand(t *testing.T) {
	for want, command := range map[string][]string{
		"":                            nil,
		"pg_isready -U postgres":      {"pg_isready", "-U", "postgres"},
		"curl -f localhost || false":  {"/bin/bash", "-o", "pipefail", "-c", "curl -f   localhost\n  || false"},
		"sh -c":                       {"sh", "-c"},
		strings.Repeat("é", 60) + "…": {strings.Repeat("é", 61)},
	} {
		if got := api.CheckCommand(&api.HealthCheck{Type: api.HealthCmd, Command: command}); got != want {
			t.Errorf("%q: %q, want %q", command, got, want)
		}
	}
}
