package local

import (
	"context"
	"errors"
	"fmt"
	"time"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/systemd"
	"orch/cmd/internal/wait"
	"orch/engine/api"
)

// StartAgent starts the daemon of a cluster's node in the background, through systemd if the unit is installed for
// its data folder, and waits until it runs or is locked.
func StartAgent(ctx context.Context, dir string) (*api.HostStatus, error) {
	if !systemd.Manages(dir) {
		return StartDaemon(ctx, dir, "agent")
	}
	if err := systemd.Start(ctx); err != nil {
		return nil, err
	}
	var status *api.HostStatus
	var err error
	// A daemon that fails is restarted, so its absence means nothing until the time is up.
	_ = wait.For(ctx, clients.StartTimeout, 20*time.Millisecond, func(context.Context) bool {
		status, err = clients.WaitForDaemon(ctx, dir, isStarted)
		return !errors.Is(err, clients.ErrNoCluster)
	})
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case errors.Is(err, clients.ErrNoCluster):
		return nil, fmt.Errorf("%s does not stay running; its log is %s", systemd.Name, clients.DaemonLog(dir))
	}
	return status, errors.Join(err, damageOf(status))
}
