package engine_test

import (
	"slices"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// Turning autolock on a second time changes nothing, but reveals the key.
func TestRepeatedAutolockIsAudited(t *testing.T) {
	h := found(t, t.TempDir())
	for range 2 {
		_, err := h.local.Autolock(t.Context(), connect.NewRequest(&api.AutolockRequest{}))
		require.NoError(t, err)
	}
	audit, err := h.local.Audit(t.Context(), connect.NewRequest(&api.AuditRequest{Most: 10}))
	require.NoError(t, err)
	isRead := func(e *api.AuditEntry) bool { return e.Did == "read" && e.About == "the unlock key" }
	require.True(t, slices.ContainsFunc(audit.Msg.Entries, isRead), audit.Msg.Entries)
}
