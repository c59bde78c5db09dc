// Package clients connects commands to a cluster: by a saved context, by SSH, or by the socket of this host's daemon.
package clients

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/membership/datadir"
	"orch/engine/membership/enginepool"
)

// Cluster is a client of a cluster.
type Cluster = apiconnect.ClusterServiceClient

// Host is a client of a host's daemon.
type Host = apiconnect.HostServiceClient

// ErrNoCluster is returned if this machine has no cluster and no other context is in use.
var ErrNoCluster = errors.New("no cluster runs here: `orch run PLAYBOOK` starts one")

// ErrDaemonDied is the ErrNoCluster of a machine whose daemon has ended without stopping its tasks. Nothing shows
// whether it has crashed, or was stopped by a signal or by its supervisor.
var ErrDaemonDied error = daemonDiedError{}

type daemonDiedError struct{}

func (daemonDiedError) Error() string {
	return "orch's process on this machine was stopped or has died; its tasks keep running, unless the machine " +
		"restarted since.\n" +
		"Restart it with `orch run -d PLAYBOOK` or `orch engine`, or stop the tasks with `orch down`"
}

func (daemonDiedError) Is(target error) bool { return target == ErrNoCluster }

type clientKey struct{}

// WithClient returns a context in which Connect returns client, so that commands can run against a simulated cluster.
func WithClient(ctx context.Context, client Cluster) context.Context {
	return context.WithValue(ctx, clientKey{}, client)
}

// Connect returns a client of the cluster of the current context. Without one, it is this machine's cluster; Connect
// waits for a daemon that is starting.
func Connect(ctx context.Context) (Cluster, error) {
	if client, ok := ctx.Value(clientKey{}).(Cluster); ok {
		return client, nil
	}
	name, err := CurrentContext()
	if err != nil {
		return nil, err
	}
	if name != "" {
		return Dial(ctx, name)
	}
	client, _, err := ConnectLocal(ctx)
	return client, err
}

// ConnectLocal returns a client of this machine's daemon, and the daemon's status.
func ConnectLocal(ctx context.Context) (Cluster, *api.HostStatus, error) {
	if !CanHost() {
		return nil, nil, ErrNeedsLinux
	}
	dir, err := DataDir()
	if err != nil {
		return nil, nil, err
	}
	s, err := SettledStatus(ctx, dir)
	if err != nil {
		return nil, nil, err
	}
	if s.State == api.HostLocked {
		return nil, nil, datadir.ErrLocked
	}
	client, _ := SocketClients(dir)
	return client, s, nil
}

// SettledStatus returns the status of a data folder's daemon once IsSettled holds. If there is no daemon, the error
// says whether tasks may still run, and how to start it.
func SettledStatus(ctx context.Context, dir string) (*api.HostStatus, error) {
	s, err := WaitForDaemon(ctx, dir, IsSettled)
	if errors.Is(err, ErrNoCluster) {
		return nil, whyNoDaemon(dir)
	}
	return s, err
}

// whyNoDaemon returns the error for a data folder that no daemon uses.
func whyNoDaemon(dir string) error {
	if f, err := datadir.Read(dir); err == nil {
		if err := CheckStandalone(f); err != nil {
			return err
		}
	}
	if hasStaleSocket(dir) {
		return ErrDaemonDied
	}
	return ErrNoCluster
}

// IsCutOff reports whether an engine has refused a request because it is cut off from the cluster's leader.
func IsCutOff(refusal *connect.Error) bool {
	return refusal.Code() == connect.CodeUnavailable && refusal.Meta().Get(api.CutOffHeader) != ""
}

// Explain returns the message of an error, without the prefixes that the RPC library adds.
func Explain(err error) string {
	if silence, ok := errors.AsType[*enginepool.SilenceError](err); ok {
		return fmt.Sprintf("the cluster does not answer: no engine answers at %s. Check the hosts and their "+
			"firewalls. If those addresses are private or outdated, `orch bootstrap HOSTS` corrects the context",
			strings.Join(silence.Addresses, ", "))
	}
	if c, ok := errors.AsType[*connect.Error](err); ok {
		// A stream whose connection is lost ends with this message.
		message, isCutOff := strings.CutPrefix(c.Message(), "protocol error: incomplete envelope: ")
		if c.Code() == connect.CodeUnimplemented {
			return "this needs a newer orch on the cluster's engines: run `orch upgrade HOSTS`"
		}
		if IsCutOff(c) { // the cluster does answer, though not through this engine
			return message + "; check the network between this engine and the leader, or use another engine"
		}
		isConnectionLost := isCutOff && !connect.IsWireError(err) // a wire error is one that an engine has sent
		if c.Code() == connect.CodeUnavailable || isConnectionLost {
			return "the cluster does not answer: " + message
		}
		return message
	}
	return err.Error()
}
