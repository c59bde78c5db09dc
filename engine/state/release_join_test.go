package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/state"
)

func TestAReleaseJoinsADueRunSinceSet14(t *testing.T) {
	for set, wantStep := range map[uint32]bool{13: false, 14: true} {
		h := &history{T: t, State: state.New(), set: set}
		for range 2 {
			h.declare(`services {name: "migrate" mode: "job" job {} task {}}`)
		}
		require.Equal(t, wantStep, state.Step(h.View().Release("app", 2), "migrate") != nil, "set %d", set)
	}
}
