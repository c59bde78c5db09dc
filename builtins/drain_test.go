package builtins

import (
	"testing"

	"orch/engine/api"
)

func TestAWrittenDrainDiffersFromTheDefault(t *testing.T) {
	for text, want := range map[string]bool{
		`service("a", image = "x")`:                                    false,
		`service("a", image = "x").with_(replicas = 2)`:                false,
		`service("a", image = "x", drain = "11s")`:                     false,
		`service("a", image = "x", drain = "10s")`:                     true,
		`service("a", image = "x", drain = "10s").with_(replicas = 2)`: true,
	} {
		if got := messageOf(evalWith(t, &Run{}, text)).(*api.ServiceSpec).FixedDrain; got != want {
			t.Errorf("%s: %v", text, got)
		}
	}
}
