package clients

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/socket"
	"orch/cmd/internal/systemd"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/membership/datadir"
)

// InstalledDir is the default data folder of a host on which orch starts at boot.
const InstalledDir = "/var/lib/orch"

// DataDir returns the data folder of this machine's daemon.
func DataDir() (string, error) {
	if dir := os.Getenv("ORCH_HOME"); dir != "" {
		return filepath.Abs(dir)
	}
	if _, err := os.Stat(filepath.Join(InstalledDir, "membership.json")); err == nil && os.Geteuid() == 0 {
		return InstalledDir, nil
	}
	if dir := os.Getenv("XDG_STATE_HOME"); dir != "" {
		return filepath.Join(dir, "orch"), nil
	}
	dir, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("cannot find a folder for orch: %w; set ORCH_HOME", err)
	}
	return filepath.Join(dir, ".local", "state", "orch"), nil
}

// SocketClients returns clients of the daemon that uses a data folder. They connect with their first request.
func SocketClients(dir string) (Cluster, Host) {
	h := socket.Client(func(ctx context.Context) (net.Conn, error) { return socket.Dial(ctx, dir) })
	return apiconnect.NewClusterServiceClient(h, socket.URL, ClientOptions()),
		apiconnect.NewHostServiceClient(h, socket.URL, connect.WithGRPC())
}

// IsDaemonRunning reports whether a daemon uses the data folder.
func IsDaemonRunning(dir string) bool {
	_, used := datadir.InUse(dir)
	return used
}

// DaemonLog returns where the log of a data folder's daemon is, as part of a sentence.
func DaemonLog(dir string) string {
	if systemd.Manages(dir) {
		return "in the journal (`journalctl -u orch`)"
	}
	return filepath.Join(dir, "engine.log")
}

// hasStaleSocket reports whether the last daemon ended before it had stopped its tasks. It removes the socket last.
func hasStaleSocket(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, socket.Name))
	return err == nil
}

// CheckStandalone returns an error if the host of a data folder is a node of a cluster of several hosts. Its daemon has
// to be started as such, not as a cluster of one.
func CheckStandalone(f *datadir.Folder) error {
	m := f.Membership()
	if m == nil {
		return nil
	}
	s, err := f.Settings()
	if err != nil {
		return err
	}
	if s.Advertise == "" {
		return nil // without an address, no other host can have joined
	}
	return fmt.Errorf("this host is node %q of cluster %q, and its orch isn't running: start its unit, or `orch agent`",
		m.Name, m.ClusterName)
}

// StartTimeout is how long a daemon may take until it answers.
const StartTimeout = 30 * time.Second

// IsSettled reports whether a daemon has started as far as it can without other hosts.
func IsSettled(s *api.HostStatus) bool { return s.State != api.HostStarting || s.NoQuorum }

// WaitForDaemon waits until the daemon that uses a data folder has a status that ready accepts. It returns ErrNoCluster
// if no daemon uses the folder.
func WaitForDaemon(ctx context.Context, dir string, ready func(*api.HostStatus) bool) (*api.HostStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, StartTimeout)
	defer cancel()
	_, host := SocketClients(dir)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	why := "it does not answer"
	for {
		pid, used := datadir.InUse(dir)
		if !used {
			return nil, ErrNoCluster
		}
		r, err := daemonStatus(ctx, host)
		if errors.Is(err, errHangs) {
			return nil, fmt.Errorf("orch's process %s on this machine hangs: it has not answered for %s; its log is %s",
				pid, socket.HangTimeout, DaemonLog(dir))
		}
		// The answer may still come from the process that used the folder before.
		if err == nil && strconv.Itoa(int(r.Pid)) == pid {
			if ready(r) {
				return r, nil
			}
			why = r.Reason
		}
		select {
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.Canceled) {
				return nil, ctx.Err()
			}
			text := fmt.Sprintf("orch's process %s on this machine is not becoming ready", pid)
			if why != "" {
				text += ": " + why
			}
			return nil, fmt.Errorf("%s; its log is %s", text, DaemonLog(dir))
		case <-tick.C:
		}
	}
}

var errHangs = errors.New("the daemon hangs")

// daemonStatus returns the daemon's status, or errHangs if it accepts the request and doesn't answer.
func daemonStatus(ctx context.Context, host Host) (*api.HostStatus, error) {
	within, cancel := context.WithTimeout(ctx, socket.HangTimeout)
	defer cancel()
	r, err := Call(within, host.Status, &api.HostStatusRequest{})
	if err != nil && ctx.Err() == nil && within.Err() != nil {
		return nil, errHangs
	}
	return r, err
}
