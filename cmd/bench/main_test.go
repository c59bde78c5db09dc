package main

import (
	"io"
	"strings"
	"testing"

	"orch/cmd/bench/cluster"
)

// A benchmark that measured nothing returns an error.
func TestNothingMeasured(t *testing.T) {
	for what, err := range map[string]error{
		"a binary that isn't there": run(t.Context(), "/nowhere/orch", 1, "eval,idle"),
		"an unknown part":           run(t.Context(), "/nowhere/orch", 1, "evil"),
		"an unknown system":         cluster.Run(t.Context(), cluster.Config{Only: "kubernetes", Out: io.Discard}),
	} {
		if err == nil || !strings.Contains(err.Error(), "nothing could be measured") {
			t.Errorf("%s: %v", what, err)
		}
	}
}
