package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"orch/cmd/internal/socket"
	"orch/engine/membership/datadir"
	"orch/internal/child"
)

// Each run gets a new cluster, because nothing of an earlier one can be reused safely. Its release may have another
// runtime or other images. Its volumes may belong to the users of those images. And its points would pass for those of
// this run.

// downTimeout is how long `orch down` may take to stop what an earlier demo left running.
const downTimeout = 20 * time.Second

// discard deletes the run's cluster, if there is one: its tasks, its data folder, and what it has in Docker. If docker
// is nil, a later call deletes that.
func (r *Run) discard(ctx context.Context, docker *Docker) error {
	if _, err := os.Stat(filepath.Join(r.Home, socket.Name)); err == nil { // orch removes it once its tasks are stopped
		r.Say("stopping what an earlier demo left running …")
		if err := r.down(ctx); err != nil {
			// It can't finish if Docker has gone since, for example.
			r.Say("%v; ending its processes instead", err)
			r.terminate(ctx)
		}
	}
	if pid, used := datadir.InUse(r.Home); used {
		return fmt.Errorf("%w: stop that process and try again", &datadir.InUseError{Dir: r.Home, PID: pid})
	}
	// This folder has an empty file for each deleted cluster that may still have something in Docker.
	pending := r.Home + ".deleted"
	if id := r.clusterID(); id != "" {
		if err := os.MkdirAll(pending, 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(pending, id), nil, 0o644); err != nil {
			return err
		}
	}
	if err := os.RemoveAll(r.Home); err != nil {
		return fmt.Errorf("cannot delete the demo's cluster: %w", err)
	}
	if docker == nil {
		return nil
	}
	ids, err := os.ReadDir(pending)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	for _, id := range ids {
		if err := docker.RemoveCluster(ctx, id.Name()); err != nil {
			r.Say("cannot clean up after an earlier cluster; the next demo tries again: %v", err)
		} else if err := os.Remove(filepath.Join(pending, id.Name())); err != nil {
			return err
		}
	}
	return nil
}

// down stops the cluster and its tasks, also if orch was killed.
func (r *Run) down(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, downTimeout)
	defer cancel()
	if out, err := r.command(ctx, "down", "--yes").CombinedOutput(); err != nil {
		return fmt.Errorf("`orch down` did not finish: %w (%s)", cmp.Or(ctx.Err(), err), tail(string(out), 1))
	}
	return nil
}

// terminate kills the cluster's orch, and stops its proxy and the shims of its process tasks, which outlive orch.
func (r *Run) terminate(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, downTimeout)
	defer cancel()
	for {
		holder, used := datadir.InUse(r.Home)
		if pid, _ := strconv.Atoi(holder); used && pid > 0 {
			syscall.Kill(pid, syscall.SIGKILL) // fails if it has exited
		}
		pids := detachedProcesses(r.Home)
		for _, pid := range pids {
			syscall.Kill(pid, syscall.SIGTERM) // as above
		}
		isGone := !used && len(pids) == 0
		if isGone || !pause(ctx) {
			return
		}
	}
}

// detachedProcesses returns the proxy and shim processes of a data folder. Their first argument is a folder in it.
func detachedProcesses(home string) (pids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range files {
		line, _ := os.ReadFile(file) // empty if it has exited
		args := strings.Split(string(line), "\x00")
		if (child.Proxy.Is(args) || child.Shim.Is(args)) && strings.HasPrefix(args[2], home+"/") {
			if pid, err := strconv.Atoi(filepath.Base(filepath.Dir(file))); err == nil {
				pids = append(pids, pid)
			}
		}
	}
	return pids
}

// clusterID returns the ID of the run's cluster, or "" if there is none or its data folder is unreadable.
func (r *Run) clusterID() string {
	folder, err := datadir.Read(r.Home)
	if err != nil {
		return ""
	}
	return folder.Membership().GetClusterId()
}
