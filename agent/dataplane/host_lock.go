package dataplane

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"golang.org/x/sys/unix"

	"orch/internal/wake"
)

// An agent that is restarted may have to wait until the kernel has removed the one before it.
const (
	hostLockTimeout  = time.Second
	hostLockInterval = 20 * time.Millisecond
)

var errNotAlone = errors.New("another node of this cluster runs on the same host")

// lockHost makes this the only process of its host that manages the networks of a cluster, until it is closed or the
// process ends. The devices of a network have the same names on all nodes, so two nodes on one host would replace each
// other's forever. The lock is an abstract socket, which belongs to a network namespace, as the devices do.
func lockHost(cluster string) (io.Closer, error) {
	ctx, cancel := context.WithTimeout(context.Background(), hostLockTimeout)
	defer cancel()
	for {
		l, err := (&net.ListenConfig{}).Listen(ctx, "unix", "@orch/networks/"+cluster)
		switch {
		case err == nil:
			return l, nil
		case !errors.Is(err, unix.EADDRINUSE):
			return nil, err
		case !wake.Sleep(ctx, hostLockInterval):
			return nil, errNotAlone
		}
	}
}
