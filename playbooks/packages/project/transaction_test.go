package project

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestATransactionDoesNotWaitForeverForAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		suspended, err := newTransaction(dir)
		require.NoError(t, err)
		_, err = newTransaction(dir)
		require.ErrorContains(t, err, "another `orch mod` command is changing it")

		suspended.end()
		next, err := newTransaction(dir)
		require.NoError(t, err)
		next.end()
	})
}
