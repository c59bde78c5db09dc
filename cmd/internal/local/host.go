// Package local runs this machine's part of a cluster: in this process (Host), or in the background (StartDaemon).
//
// It is the commands' only way to the engine, the agent and the data plane, which need Linux: node_linux.go imports
// them, and node_other.go takes its place on macOS.
package local

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/socket"
	"orch/cmd/internal/wait"
	"orch/engine/api"
	"orch/engine/membership/datadir"
)

const (
	// stopTimeout is how long a command waits for this machine's cluster to stop. The engine's cleanup outlasts it.
	stopTimeout = 2 * time.Minute
	// cleanUpTimeout is how long an engine that was asked to exit waits until stopped tasks are cleaned up.
	cleanUpTimeout = 10 * time.Minute
)

// Host is this machine's engine and agent, run by this process.
type Host struct {
	Daemon
	Client clients.Cluster
	Failed chan error // receives the error that ended the daemon

	stop context.CancelFunc
	work sync.WaitGroup
	log  io.Closer
}

// Options configure a Host.
type Options struct {
	Listen string    // address of the TLS port; "": the one used before, or 127.0.0.1 and a free port
	Log    io.Writer // nil: engine.log in the data folder
	// Alone refuses to start a node of a cluster of several hosts. Commands that stop all tasks when they end need it.
	Alone bool
}

// Start is like Launch, but returns when the cluster is ready.
func Start(ctx context.Context, o Options) (*Host, error) {
	h, err := Launch(ctx, o)
	if err != nil {
		return nil, err
	}
	if _, err := h.Folder().Keys(); errors.Is(err, datadir.ErrLocked) { // it would never be ready
		h.Close()
		return nil, errors.New("this host's keys are locked: start `orch engine`, and run `orch cluster unlock` in " +
			"another terminal; then repeat this command")
	}
	select {
	case <-h.Ready():
		return h, nil
	case err = <-h.Failed:
	case err = <-h.Damaged():
	case <-ctx.Done():
		err = ctx.Err()
	}
	h.Close()
	return nil, err
}

// Launch runs this machine's engine and agent until Close. If the machine is in no cluster, it creates a cluster of
// one.
func Launch(ctx context.Context, o Options) (*Host, error) {
	dir, err := clients.DataDir()
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create the data folder: %w", err)
	}
	h := &Host{Failed: make(chan error, 1)}
	if o.Log == nil {
		f, err := os.OpenFile(filepath.Join(dir, "engine.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
		if err != nil {
			return nil, fmt.Errorf("cannot write the engine's log: %w", err)
		}
		h.log, o.Log = f, f
	}
	const noAgent = false
	if h.Daemon, err = OpenDaemon(dir, o.Log, noAgent); err != nil {
		h.Close()
		return nil, err
	}
	if err := h.prepare(o); err != nil {
		h.Close()
		return nil, err
	}
	// The daemon outlives an interrupt of the command, which still needs it to stop the tasks.
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	h.stop = stop
	h.Client, _ = clients.SocketClients(dir)
	h.work.Go(func() {
		if err := h.Run(running); err != nil && running.Err() == nil {
			h.Failed <- err
		}
	})
	return h, nil
}

// prepare creates a cluster of one if the host is in no cluster, and applies the options.
func (h *Host) prepare(o Options) error {
	if o.Alone {
		if err := clients.CheckStandalone(h.Folder()); err != nil {
			return err
		}
	}
	if h.Folder().Membership() == nil {
		name, err := os.Hostname()
		if err != nil {
			return fmt.Errorf("cannot name this node: %w", err)
		}
		if err := Create(h.Folder(), "orch", name, ""); err != nil {
			return fmt.Errorf("cannot create a cluster: %w", err)
		}
	}
	if o.Listen == "" {
		return nil
	}
	s, err := h.Folder().Settings()
	if err != nil {
		return err
	}
	s.Listen = o.Listen
	return h.Folder().SetSettings(s)
}

// Close stops the engine and the agent. Tasks keep running.
func (h *Host) Close() {
	if h.stop != nil {
		h.stop()
		h.work.Wait()
	}
	if h.Daemon != nil {
		h.Daemon.Close()
	}
	if h.log != nil {
		h.log.Close()
	}
}

// WaitForInterrupt returns when ctx ends, or with the error that ended the daemon.
func (h *Host) WaitForInterrupt(ctx context.Context, cmd *cobra.Command, output string) error {
	if output == "text" {
		fmt.Fprintln(cmd.OutOrStdout(), "Running until Ctrl-C, which stops all tasks. "+
			"From another terminal: orch ps, orch logs -f STACK, orch run …")
	}
	select {
	case <-ctx.Done():
		return nil
	case err := <-h.Failed:
		return err
	}
}

// StopAll stops all tasks and waits until they are cleaned up, also after an interrupt of the command.
func (h *Host) StopAll(cmd *cobra.Command) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(cmd.Context()), stopTimeout)
	defer cancel()
	fmt.Fprintln(cmd.ErrOrStderr(), "Stopping all tasks …")
	if err := render.StopStacks(ctx, h.Client, 0, cmd.ErrOrStderr()); err != nil {
		return err
	}
	err := h.awaitCleanup(ctx)
	if ctx.Err() != nil {
		return fmt.Errorf("some tasks aren't stopped and cleaned up after %s; `orch down` tries again", stopTimeout)
	}
	return err
}

// CleanUp waits until stopped tasks are cleaned up, if all stacks are stopped. Otherwise the tasks keep running.
func (h *Host) CleanUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, cleanUpTimeout)
	defer cancel()
	if allStopped(ctx, h.Client) {
		_ = h.awaitCleanup(ctx) // `orch down` cleans up what is left
	}
}

// awaitCleanup waits until no task has left anything on this host. Then `orch down` has nothing to stop, so the socket
// goes.
func (h *Host) awaitCleanup(ctx context.Context) error {
	isClean := func(context.Context) bool { return h.HasNoTasks() }
	if err := wait.For(ctx, 0, 20*time.Millisecond, isClean); err != nil {
		return err
	}
	return socket.Remove(h.Folder().Dir)
}

// allStopped reports whether every stack is stopped.
func allStopped(ctx context.Context, client clients.Cluster) bool {
	list, err := clients.Call(ctx, client.ListStacks, &api.ListStacksRequest{})
	return err == nil && !slices.ContainsFunc(list.Stacks, func(s *api.StackStatus) bool { return !s.Stopped })
}
