package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"orch/agent/dataplane"
	"orch/cmd/internal/socket"
	"orch/engine/api"
	"orch/engine/membership/datadir"
	"orch/internal/wake"
)

// CleanUpIfLeft removes what is left of the cluster on this host if err, the result of
// Run, means that the host has left it. Otherwise it returns err.
func (d *Daemon) CleanUpIfLeft(err error) error {
	if !errors.Is(err, errLeft) {
		return err
	}
	if err := Forget(d.folder, d.log); err != nil {
		return err
	}
	if d.leftTasks.Load() {
		return nil // the socket stays, so that commands notice that tasks may still run
	}
	return socket.Remove(d.folder.Dir)
}

// removeTimeout is how long the processes of the data plane may take to end before they are killed.
const removeTimeout = 5 * time.Second

// Forget ends the processes that served a host's node, and removes the node's devices, firewall rules and files. Tasks
// and volumes stay. No daemon may be running.
func Forget(f *datadir.Folder, log *slog.Logger) error {
	ctx, cancel := context.WithTimeout(context.Background(), removeTimeout)
	defer cancel()
	if err := owner(f).Remove(ctx, f.Dir); err != nil {
		log.Error("cannot remove all of the cluster's networks from this host", "error", err)
	}
	return f.Leave()
}

// EndProxy ends the proxy of a stopped host. The lock on its folder keeps a daemon from starting meanwhile.
func EndProxy(f *datadir.Folder) error {
	ctx, cancel := context.WithTimeout(context.Background(), removeTimeout)
	defer cancel()
	return dataplane.EndProxy(ctx, f.Dir)
}

// claim removes what an earlier node of this data folder has left running.
func (d *Daemon) claim(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, removeTimeout)
	defer cancel()
	if err := owner(d.folder).Claim(ctx, d.folder.Dir); err != nil {
		d.log.Error("cannot take over this host's networks", "error", err)
	}
}

func owner(f *datadir.Folder) dataplane.Owner {
	return dataplane.Owner{Cluster: f.Membership().GetClusterId(), Node: f.ID}
}

// leaveTimeout bounds how long stopping the tasks of a leaving host may take.
const leaveTimeout = 2 * time.Minute

// errLeft is the result of Run when the host has left its cluster.
var errLeft = errors.New("this host has left its cluster")

// refused handles the reason why the cluster refuses this node's session.
func (d *Daemon) refused(reason string) {
	switch reason {
	case api.ReasonRenew:
		d.renew.Set()
	case api.ReasonRemoved:
		d.log.Warn("the cluster has removed this node: its tasks are stopped")
		if !d.startLeaving() {
			return // it is leaving already
		}
		// The agent's session has called this function, and evict waits for that session to end.
		go func() { // both steps have a time limit
			defer d.finish()
			_ = d.evict()          // logs its error
			d.leaveRequests.Lock() // waits until an `orch cluster leave` in progress has its result
			defer d.leaveRequests.Unlock()
			d.retire(context.Background())
		}()
	}
}

// startLeaving sets the state to leaving. It returns false if it is that already.
func (d *Daemon) startLeaving() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.state == api.HostLeaving {
		return false
	}
	d.state, d.reason = api.HostLeaving, "its tasks are being stopped"
	return true
}

// depart stops this host's tasks, and then ends Run. It does so even if some don't stop, because an evicted agent never
// connects to the cluster again.
func (d *Daemon) depart() error {
	defer d.finish()
	return d.evict()
}

// evict stops this host's tasks, and waits up to leaveTimeout until nothing is left of them.
func (d *Daemon) evict() error {
	a := d.currentAgent()
	if a == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	a.Evict(ctx)
	for !a.Bare() {
		if !wake.Sleep(ctx, 20*time.Millisecond) {
			d.leftTasks.Store(true)
			d.log.Error("leaving the cluster, although not all tasks have stopped")
			return fmt.Errorf("this host has left its cluster, but not all of its tasks have stopped within %s: "+
				"`docker ps --filter label=orch.cluster` and `pgrep -a orch-shim` list them", leaveTimeout)
		}
	}
	return nil
}

// finish ends Run with errLeft.
func (d *Daemon) finish() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cancel(errLeft)
}
