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
	// A daemon that is shutting down accepts no connections, but still answers on open ones. The shared client may take
	// one of those whenever another call frees it, so this call has a client of its own.
	own, err := r.dial()
	if err != nil {
		return time.Time{}, fmt.Errorf("cannot use Docker: %w", err)
	}
	defer own.Close()
	n, err := own.NetworkInspect(ctx, network.NetworkBridge, network.InspectOptions{})
	if isNotFound(err) {
		return proctree.Booted(), nil
	}
	if err != nil {
		return time.Time{}, fmt.Errorf("cannot inspect Docker's default network: %w", r.plain(err))
	}
	if n.Created.After(time.Now()) { // the clock was set back, so the network's time says nothing
		return proctree.Booted(), nil
	}
	return n.Created, nil
}
