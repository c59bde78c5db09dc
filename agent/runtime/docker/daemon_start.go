package docker

import (
	"context"
	"fmt"
	"time"

	"github.com/docker/docker/api/types/network"

	"orch/agent/runtime/proctree"
)

// Started returns when the daemon last started without containers. Docker has no field for that, but it creates its
// default network anew at each such start (configureNetworking in moby's daemon/daemon_unix.go). Without that network,
// Started returns when the host booted.
func (r *Runtime) Started(ctx context.Context) (time.Time, error) {
	_ = r.docker().Close() // only idle connections, on which a daemon that is shutting down still answers
	n, err := r.docker().NetworkInspect(ctx, network.NetworkBridge, network.InspectOptions{})
	switch {
	case isNotFound(err), err == nil && n.Created.After(time.Now()): // the clock was set back
		return proctree.Booted(), nil
	case err != nil:
		return time.Time{}, fmt.Errorf("cannot inspect Docker's default network: %w", r.plain(err))
	}
	return n.Created, nil
}
