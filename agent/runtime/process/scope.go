package process

import (
	"context"
	"fmt"
	"math"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	systemd "github.com/coreos/go-systemd/v22/dbus"
	"github.com/godbus/dbus/v5"

	"orch/internal/lazyregexp"
)

// scopeTimeout is how long systemd may take to start a scope.
const scopeTimeout = 25 * time.Second

// needsScope reports whether systemd owns this host's cgroup tree (sd_booted(3)), and would delegate a part of it to
// this process.
func needsScope() bool {
	_, err := os.Stat("/run/systemd/system")
	return err == nil && os.Geteuid() == 0
}

// enterScope moves this process, the shim of a task, into a new scope unit whose subtree systemd delegates, and returns
// the scope's cgroup. systemd removes the scope when its last process has ended. See docs/CGROUP_DELEGATION.md in
// systemd/systemd.
func enterScope(l *launch) (cgroup string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), scopeTimeout)
	defer cancel()
	name := scopeName(l.TaskID, os.Getpid())
	if err := startScope(ctx, name, l); err != nil {
		if ctx.Err() != nil { // task.IsHostFault knows this text
			return "", fmt.Errorf("systemd does not answer within %s", scopeTimeout)
		}
		return "", fmt.Errorf("systemd did not start unit %s: %w", name, err)
	}
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	cgroup = findCgroup(string(own), name)
	if cgroup == "" {
		return "", fmt.Errorf("systemd did not move the task's supervisor into unit %s", name)
	}
	if !isUnified() {
		return cgroup, nil
	}
	// A cgroup that passes controllers on to its children must have no processes itself.
	leaf := filepath.Join(cgroupRoot, cgroup, "shim")
	if err := os.Mkdir(leaf, 0o755); err != nil {
		return "", err
	}
	return cgroup, put(leaf, "cgroup.procs", strconv.Itoa(os.Getpid()))
}

func startScope(ctx context.Context, name string, l *launch) error {
	conn, err := systemd.NewWithContext(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	property := func(name string, value any) systemd.Property {
		return systemd.Property{Name: name, Value: dbus.MakeVariant(value)}
	}
	done := make(chan string, 1)
	_, err = conn.StartTransientUnitContext(ctx, name, "fail", []systemd.Property{
		systemd.PropDescription("orch task " + l.TaskID),
		systemd.PropPids(uint32(os.Getpid())),
		property("Delegate", true),
		property("TasksMax", uint64(math.MaxUint64)),
		property("CollectMode", "inactive-or-failed"),
		// At shutdown the agent stops first, so it doesn't report the task as failed. The task then has its grace.
		systemd.PropBefore("orch.service"),
		property("TimeoutStopUSec", uint64((l.Grace + shimExitTimeout).Microseconds())),
	}, done)
	if err != nil {
		return err
	}
	select {
	case result := <-done:
		if result != "done" {
			return fmt.Errorf("its job ended with the result %q", result)
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

var notInUnitNames = lazyregexp.New(`[^A-Za-z0-9_.]+`)

// scopeName returns the name of the scope of a task's shim. Task ids are reused, so the process id is part of it.
func scopeName(task string, pid int) string {
	const maxTask = 200 // a unit's name has at most 255 bytes
	task = notInUnitNames.ReplaceAllString(task, "-")
	return fmt.Sprintf("orch-%s-%d.scope", task[:min(len(task), maxTask)], pid)
}

// findCgroup returns the cgroup of a unit from the text of /proc/PID/cgroup, or "".
func findCgroup(text, unit string) string {
	for line := range strings.Lines(text) {
		if fields := strings.SplitN(strings.TrimSpace(line), ":", 3); len(fields) == 3 && path.Base(fields[2]) == unit {
			return fields[2]
		}
	}
	return ""
}
