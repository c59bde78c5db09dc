package deploy

import (
	"context"
	"errors"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/state"
)

// checkNoStart refuses --no-start in a cluster with an older engine, which would ignore it and start the stack.
func (o *runOptions) checkNoStart(ctx context.Context, client clients.Cluster) error {
	if !o.noStart {
		return nil
	}
	r, err := clients.Call(ctx, client.Info, &api.InfoRequest{})
	if err == nil && r.Cluster.GetVersion() < state.CreatesStopped {
		return errors.New("--no-start needs a newer orch on all of the cluster's engines: `orch upgrade` upgrades them")
	}
	return err
}
