package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/membership/datadir"
	"orch/engine/membership/enginepool"
	"orch/engine/security/ca"
	"orch/engine/store"
)

// rejoinTimeout is the time limit for an engine's answer to a request to rejoin.
const rejoinTimeout = 5 * time.Second

// Rejoin makes one attempt to replace the damaged log of an engine that doesn't run. Once the leader has removed the
// engine from the voters, it sets the files aside and creates an empty log, which the leader fills once the engine
// runs. Until then it changes nothing, and its error names the way out.
func Rejoin(ctx context.Context, f *datadir.Folder, wallet *ca.Wallet, logger *slog.Logger, damage error) error {
	others := f.OtherEngines()
	if len(others) == 0 {
		return fmt.Errorf("no other engine has a copy, so nothing was changed: put back raft.db and snapshots/ "+
			"from a copy of %s and restart orch, or run `orch cluster leave --force` and then "+
			"`orch cluster restore FILE` with a backup", f.Dir)
	}
	keys, err := f.Keys()
	if err != nil {
		return err
	}
	at, err := requestRemoval(ctx, wallet, others, f.Membership().GetName(), damage)
	if err != nil {
		return err
	}
	aside, err := store.Reset(store.Config{Dir: f.Dir, Key: keys.Disk, Logger: logger},
		store.Removal{Index: at.Index, Term: at.Term, StateIndex: at.StateIndex})
	if err != nil {
		return fmt.Errorf("it rejoins once it can write to its data folder: %w", err)
	}
	logger.Warn("the leader has removed this engine from the voters; copying the log from it", "set_aside", aside)
	return nil
}

// requestRemoval reports damage to all other engines, so that each can name it even while none leads. It returns the
// leader's response.
func requestRemoval(
	ctx context.Context, wallet *ca.Wallet, others []*api.Peer, node string, damage error,
) (*api.RejoinResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, rejoinTimeout)
	defer cancel()
	responses := make([]*connect.Response[api.RejoinResponse], len(others))
	errs := make([]error, len(others))
	var calls sync.WaitGroup
	for i, p := range others {
		calls.Go(func() {
			client := enginepool.New(func() []string { return []string{p.Address} }, wallet.Client(ca.ProtoHTTP))
			defer client.CloseIdleConnections()
			engine := apiconnect.NewNodeServiceClient(client, enginepool.URL, connect.WithGRPC())
			responses[i], errs[i] = engine.Rejoin(ctx, connect.NewRequest(&api.RejoinRequest{Damage: damage.Error()}))
		})
	}
	calls.Wait()
	for i, err := range errs {
		if err == nil { // only the leader accepts the request
			return responses[i].Msg, nil
		}
	}
	return nil, notRemovedError(node, others, errs)
}

// notRemovedError says why each of the other engines has failed to remove a node, and what an operator can do.
func notRemovedError(node string, others []*api.Peer, errs []error) error {
	var reasons []string
	advice := "it rejoins by itself once a majority of the other engines runs; if they are lost or damaged too, run " +
		"`orch cluster recover` on an engine whose log is intact, or `orch cluster restore FILE` with a backup"
	for i, err := range errs {
		var refusal *connect.Error
		why := "it can't be reached"
		switch {
		case connect.CodeOf(err) == connect.CodeUnimplemented:
			why = "it runs an older orch"
			advice = fmt.Sprintf("upgrade the other engines, or run `orch node demote %s` and then "+
				"`orch node promote %[1]s` on one of them", node)
		case connect.IsWireError(err) && errors.As(err, &refusal): // the engine itself has refused
			why = refusal.Message()
		}
		reasons = append(reasons, others[i].Name+": "+why)
	}
	return fmt.Errorf("nothing was changed, as no leader has removed this engine from the voters (%s): %s",
		strings.Join(reasons, "; "), advice)
}
