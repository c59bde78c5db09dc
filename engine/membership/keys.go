package membership

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/membership/datadir"
	"orch/engine/membership/enginepool"
	"orch/engine/security/ca"
)

// Relock locks or unlocks this host's keys as the cluster requires. The engine calls it when the cluster's row has
// changed. With autolock, the keys on the disk are encrypted with the cluster's unlock key.
// If the state is still too old for that, Relock returns false, and has to be called again after the next change.
func (m *Member) Relock() (isDone bool) {
	// A new engine receives the cluster's history, in which autolock was off at first. Until it has caught up, the
	// unlock key from FetchKeys is the newer one.
	if m.Store.Joining() {
		return false
	}
	v := m.Store.View()
	if v.Cluster() == nil {
		return false
	}
	key, err := m.Enroll.UnlockKey(v)
	if err == nil {
		err = m.Folder.SetUnlockKey(datadir.UnlockKey(key))
	}
	if err != nil {
		m.Logger.Error("cannot apply the cluster's autolock to this engine's keys", "error", err)
	}
	return true
}

// RecordFormat records the cluster's format in the data folder, so that an older orch refuses to start on it.
func (m *Member) RecordFormat() {
	format := m.Store.View().Format()
	keys, err := m.Folder.Keys()
	if err == nil && format > keys.Format {
		err = m.Folder.UpdateKeys(func(k *datadir.Keys) { k.Format = format })
	}
	if err != nil {
		m.Logger.Error("cannot record the cluster's format in the data folder", "error", err)
	}
}

// FetchKeys gets the cluster's data key and unlock key from the other engines. An engine that has just joined needs
// them before it can start, so FetchKeys retries until ctx ends.
func FetchKeys(ctx context.Context, f *datadir.Folder, wallet *ca.Wallet, logger *slog.Logger) error {
	addresses := func() []string {
		var all []string
		for _, p := range f.OtherEngines() {
			all = append(all, p.Address)
		}
		return all
	}
	client := enginepool.New(addresses, wallet.Client(ca.ProtoHTTP))
	defer client.CloseIdleConnections()
	others := apiconnect.NewNodeServiceClient(client, enginepool.URL, connect.WithGRPC())
	again := time.NewTicker(retryEvery)
	defer again.Stop()
	for {
		try, cancel := context.WithTimeout(ctx, 5*time.Second)
		r, err := others.Keys(try, connect.NewRequest(&api.KeysRequest{}))
		cancel()
		if err == nil {
			return storeKeys(f, r.Msg)
		}
		logger.Warn("cannot get the cluster's data key yet; retrying", "error", err)
		select {
		case <-ctx.Done():
			return fmt.Errorf("cannot get the cluster's data key from its engines: %w", err)
		case <-again.C:
		}
	}
}

// storeKeys locks the file first, so that with autolock the data key is never on the disk in plain text.
func storeKeys(f *datadir.Folder, keys *api.KeysResponse) error {
	var unlockKey datadir.UnlockKey // only nil turns autolock off, and an empty key would not
	if len(keys.UnlockKey) > 0 {
		unlockKey = keys.UnlockKey
	}
	if err := f.SetUnlockKey(unlockKey); err != nil {
		return err
	}
	return f.UpdateKeys(func(k *datadir.Keys) { k.Data = keys.DataKey })
}
