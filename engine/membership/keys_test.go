package membership

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/membership/datadir"
)

func TestTheDataKeyIsNotStoredUnlessItCanBeLocked(t *testing.T) {
	f, err := datadir.Open(t.TempDir())
	require.NoError(t, err)
	defer f.Close()
	require.Error(t, storeKeys(f, &api.KeysResponse{DataKey: make([]byte, 32), UnlockKey: []byte("too short")}))

	onDisk, err := datadir.Read(f.Dir)
	require.NoError(t, err)
	keys, err := onDisk.Keys()
	require.NoError(t, err)
	require.Empty(t, keys.Data)
}
