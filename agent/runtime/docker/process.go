package docker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"orch/agent/runtime/proctree"
	"orch/agent/task"
	"orch/internal/wake"
)

// Find implements worker.Finder. It reads /proc and doesn't ask the daemon.
func (r *Runtime) Find(container string, pid int) int {
	if pid == 0 {
		pid = r.cgroups.first(container)
	}
	if s, ok := proctree.Read(pid); !ok || s.Ended() || !visible(pid, container) {
		return 0
	}
	return pid
}

// cgroups caches the cgroups of all processes, as all tasks look for theirs at the start of an outage.
type cgroups struct {
	mu    sync.Mutex
	byPID map[int]string
	at    time.Time
}

// first returns the oldest process of a container, or 0.
func (c *cgroups) first(container string) (first int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.at) > time.Second {
		c.byPID, c.at = proctree.Cgroups(), time.Now()
	}
	var start uint64
	for pid, group := range c.byPID {
		if !strings.Contains(group, container) {
			continue
		}
		if s, ok := proctree.Read(pid); ok && (first == 0 || s.Start < start || s.Start == start && pid < first) {
			first, start = pid, s.Start
		}
	}
	return first
}

// execTimeout is how long a container that was started may take to execute its program, and Docker to notice that it
// couldn't.
const execTimeout = 10 * time.Second

// executed returns the state of a container that was just started and observed as o, once it runs its program or has
// ended. Docker reports a container as running from before runc executes the program, which fails if its interpreter is
// missing or it is built for another architecture, until some time after its end.
func (r *Runtime) executed(ctx context.Context, o task.Observed) task.Observed {
	if o.Phase != task.Running || !r.seesProcesses(ctx) {
		return o
	}
	ctx, cancel := context.WithTimeout(ctx, execTimeout)
	defer cancel()
	for pid := o.Processes.PID; ; {
		name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
		if s, ok := proctree.Read(pid); !ok || s.Ended() || s.Exiting {
			break
		}
		// runc calls the process "runc:[2:INIT]" (libcontainer/nsenter/nsexec.c).
		if !strings.HasPrefix(string(name), "runc:[") || !wake.Sleep(ctx, time.Millisecond) {
			return o
		}
	}
	ended, err := r.Wait(ctx, o.TaskID)
	if err == nil {
		return ended
	}
	if errors.Is(err, context.DeadlineExceeded) {
		r.hidden.Store(true) // it runs after all, so the next start shouldn't wait
	}
	return o
}

// seesProcesses reports whether /proc has the processes of containers.
func (r *Runtime) seesProcesses(ctx context.Context) bool {
	is, err := r.traits(ctx, 2*traitsMaxAge)
	_, others := proctree.Read(1) // hidepid hides those of other users
	return err == nil && others && !r.hidden.Load() && r.isLocal() && !is.desktop && !is.elsewhere
}
