package local

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/user"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/daemon"
	"orch/engine/backup/cluster/restore"
	"orch/engine/membership"
	"orch/engine/membership/datadir"
	"orch/engine/store"
	"orch/playbooks/eval"
)

// OpenDaemon returns the daemon of a data folder; its Run method runs it in this process. noAgent runs no tasks here.
func OpenDaemon(dir string, log io.Writer, noAgent bool) (Daemon, error) {
	setHome()
	d, err := daemon.Open(daemon.Config{
		Dir: dir, NoAgent: noAgent, Version: cli.Version, Logger: NewLogger(log),
		Evaluator: eval.Sandbox{}, Strategy: &eval.Worker{}, Policies: &eval.Worker{}, SuspectPolicies: &eval.Worker{},
	})
	if err != nil {
		return nil, err
	}
	return d, nil
}

// setHome sets $HOME from the user database if it is missing, as it is for programs that an init system starts.
// Docker's credentials, their helpers and tasks that run as processes all depend on it.
func setHome() {
	if os.Getenv("HOME") != "" {
		return
	}
	home := "/" // what login(1) and Docker use for a user without a home folder
	if u, err := user.Current(); err == nil && u.HomeDir != "" {
		home = u.HomeDir
	}
	_ = os.Setenv("HOME", home) // it fails only for an invalid name
}

// Create makes the host of a data folder the first engine of a new cluster.
func Create(f *datadir.Folder, cluster, name, address string) error {
	return membership.Create(f, cluster, name, address)
}

// Restore makes the host of a data folder the only engine of the cluster in a backup.
func Restore(ctx context.Context, f *datadir.Folder, r Restoration) error {
	for _, dir := range []string{f.Dir, clients.InstalledDir} { // after a leave, the default is another folder
		if _, err := os.Stat(datadir.RehearsalFile(dir)); err == nil {
			return datadir.RehearsedError("this host", dir)
		}
	}
	host := restore.Host{
		Node: r.Node, Address: r.Address, Source: r.Source, Hosts: r.Hosts, Rehearsal: r.Rehearsal,
	}
	if r.File != nil {
		return restore.FromFile(f, r.File, host)
	}
	for {
		err := restore.FromTarget(ctx, f, r.Target, r.At, r.Backup, host)
		if !restore.IsChoice(err) {
			return err
		}
		if r.Backup, err = r.Choose(err.Error()); err != nil {
			return err
		}
	}
}

// Recover makes the stopped engine of a data folder the only one of its cluster.
func Recover(f *datadir.Folder, log *slog.Logger) error {
	err := restore.Recover(f, log)
	if store.IsDamage(err) {
		return fmt.Errorf("%w: nothing was changed; recover on an engine whose log is intact, or restore a backup", err)
	}
	return err
}

// Forget removes a stopped host from its cluster, without telling the cluster.
func Forget(f *datadir.Folder, log *slog.Logger) error { return daemon.Forget(f, log) }

// EndProxy ends the proxy of a stopped host.
func EndProxy(f *datadir.Folder) error { return daemon.EndProxy(f) }

// Advertise saves the address at which others reach a stopped host, and returns it with its port. "" guesses it.
func Advertise(f *datadir.Folder, host string) (string, error) { return daemon.Advertise(f, host) }

// Reconnect gives a stopped worker the new address of an engine.
func Reconnect(ctx context.Context, f *datadir.Folder, address string) error {
	return daemon.Reconnect(ctx, f, address)
}

// GuessAddress returns the address at which other hosts should reach this one, and the other candidates as a list for
// people. peer is the address of an engine, or "".
func GuessAddress(peer string) (address, others string, err error) {
	address, links, err := daemon.AdvertiseAddress(peer)
	return address, daemon.FormatLinks(links), err
}

// LostAddress returns the sentence that the host of a data folder has lost the address that it advertises, or "".
func LostAddress(f *datadir.Folder) string { return daemon.OwnLostAddress(f) }
