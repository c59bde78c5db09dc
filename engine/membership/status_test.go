package membership

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/state"
	"orch/engine/store"
)

func TestNonvoterWithoutANodeIsLeaving(t *testing.T) {
	engines := listEngines(state.New().View(), []store.Member{{ID: "removed"}}, "leader")
	require.Len(t, engines, 1)
	require.Equal(t, "it is leaving", engines[0].Reason)
}
