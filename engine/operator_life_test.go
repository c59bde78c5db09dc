package engine_test

import (
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/security/ca"
)

// An operator without a certificate would block its name for the next attempt, which has another key.
func TestInvalidLifeAddsNoOperator(t *testing.T) {
	h := found(t, t.TempDir())
	add := func(life time.Duration) error {
		key, err := ca.NewKey()
		require.NoError(t, err)
		csr, err := ca.Request(key)
		require.NoError(t, err)
		_, err = h.local.AddOperator(t.Context(), connect.NewRequest(&api.AddOperatorRequest{
			Name: "ann", Role: api.RoleView, Csr: csr, Valid: durationpb.New(life),
		}))
		return err
	}
	require.ErrorContains(t, add(-time.Hour), "can't be valid for")
	require.NoError(t, add(time.Hour))
}
