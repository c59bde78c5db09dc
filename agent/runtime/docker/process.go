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
	if s, ok := proctree.Read(pid); !ok || s.Ended() || !isVisible(pid, container) {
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
		s, ok := proctree.Read(pid)
		if !ok {
			continue
		}
		// Start times are in clock ticks, so a parent and its child may have the same one.
		isOlder := s.Start < start || (s.Start == start && pid < first)
		if first == 0 || isOlder {
			first, start = pid, s.Start
		}
	}
	return first
}

// execTimeout is how long a container that was started may take to execute its program, and Docker to notice that it
// couldn't.
const execTimeout = 10 * time.Second

// waitForProgram returns the state of a container that was just started and observed as o, once it runs its program or
// has ended. Docker reports a container as running from before runc executes the program, which fails if its
// interpreter is missing or it is built for another architecture, until some time after its end.
func (r *Runtime) waitForProgram(ctx context.Context, o task.Observed) task.Observed {
	if o.Phase != task.Running || !r.seesProcesses(ctx) {
		return o
	}
	ctx, cancel := context.WithTimeout(ctx, execTimeout)
	defer cancel()
	if !endsBeforeExec(ctx, o.Processes.PID) {
		return o
	}
	ended, err := r.Wait(ctx, o.TaskID)
	if err == nil {
		return ended
	}
	if errors.Is(err, context.DeadlineExceeded) {
		r.processesHidden.Store(true) // it runs after all, so the next start shouldn't wait
	}
	return o
}

// endsBeforeExec waits while a container's first process is still runc. It reports whether the process was gone
// before it was seen to run its program.
func endsBeforeExec(ctx context.Context, pid int) bool {
	for {
		// The name is read first: a process that is gone has none, which would pass for the program's name.
		name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
		if s, ok := proctree.Read(pid); !ok || s.Ended() || s.Exiting {
			return true
		}
		// runc calls the process "runc:[2:INIT]" (libcontainer/nsenter/nsexec.c).
		if !strings.HasPrefix(string(name), "runc:[") || !wake.Sleep(ctx, time.Millisecond) {
			return false
		}
	}
}

// seesProcesses reports whether /proc has the processes of containers.
func (r *Runtime) seesProcesses(ctx context.Context) bool {
	daemon, err := r.recentTraits(ctx)
	if err != nil {
		return false
	}
	_, seesOtherUsers := proctree.Read(1) // the mount option hidepid hides their processes
	return seesOtherUsers && !r.processesHidden.Load() && r.sharesHost(daemon)
}
