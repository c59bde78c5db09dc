package worker

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

// A task without a health check reports the ports that it opens while it starts, and the engine has its successor wait
// for the same ones. The kernel's list of sockets shows them. A connection would be logged, and MariaDB blocks a host
// after a hundred that send nothing.

const (
	// startupTime is how long after its start a port counts as one that a task always opens.
	startupTime = 5 * time.Minute
	// otherPortsPatience is how long a task that listens on one of its awaited ports may take for the others. Its
	// predecessor may only have opened those on demand.
	otherPortsPatience = 30 * time.Second
	// Between these limits, the pause between two looks adds an eighth to the time that a start takes.
	minPortPause = 5 * time.Millisecond
	maxPortPause = 2 * time.Second
)

// taskPorts are the TCP ports that matter for a task's readiness.
type taskPorts struct {
	declared []uint32 // sorted
	awaited  []uint32 // as in api.Task
}

func portsOf(as *api.Assignment) taskPorts {
	var declared []uint32
	for _, p := range as.Ports {
		if p.Protocol != api.ProtocolUDP {
			declared = append(declared, p.Target)
		}
	}
	slices.Sort(declared)
	return taskPorts{declared: slices.Compact(declared), awaited: as.AwaitedPorts}
}

// watchesPorts reports whether a running task's ports stand in for a health check. health.none() turns that off, too.
func (a *actor) watchesPorts(seen task.Observed) bool {
	hasCheck := a.t.Spec.GetHealth() != nil || a.t.Readiness(seen) != nil
	canSeeSockets := a.w.Listeners != nil && seen.Processes.PID > 0
	hasOwnNetwork := seen.Processes.Network && !a.w.isInner()
	return !hasCheck && canSeeSockets && (len(a.ports.declared) > 0 || hasOwnNetwork)
}

// watchPorts reports a task's open ports, and makes it ready once it has the awaited ones. It returns when there is
// nothing more to learn, or ctx ends.
func (a *actor) watchPorts(ctx context.Context, seen task.Observed) {
	if known := a.lastKnown(); known.Ready && len(known.OpenPorts) > 0 && time.Since(seen.StartedAt) >= startupTime {
		return // an earlier agent has seen its start
	}
	var noneOpenAt time.Time // when the task last listened on none of the awaited ports
	for {
		open := a.openPorts(seen)
		isOpen := func(port uint32) bool { return slices.Contains(open, port) }
		missing := slices.DeleteFunc(slices.Clone(a.ports.awaited), isOpen)
		if noneOpenAt.IsZero() || len(missing) == len(a.ports.awaited) {
			noneOpenAt = time.Now()
		}
		if time.Since(noneOpenAt) >= otherPortsPatience {
			missing = nil
		}
		isReady := a.reportPorts(open, missing)
		age := time.Since(seen.StartedAt)
		hasAll := len(open) > 0 && len(slices.DeleteFunc(slices.Clone(a.ports.declared), isOpen)) == 0
		if isReady && (hasAll || age >= startupTime) {
			return
		}
		pause := min(max(age/8, minPortPause), maxPortPause)
		if isReady && len(a.ports.declared) == 0 {
			pause = max(age, time.Second) // most such tasks never listen, and each look walks all of the host's sockets
		}
		if !wake.Sleep(ctx, pause) {
			return
		}
	}
}

// openPorts returns the declared ports on which a task accepts connections from its node, and api.AnyPort if it does on
// any port of its own network.
func (a *actor) openPorts(seen task.Observed) (open []uint32) {
	for _, at := range a.w.Listeners(seen.Processes) {
		isReachable := at.Addr().IsUnspecified() || at.Addr().Unmap().String() == seen.Address
		if isReachable && slices.Contains(a.ports.declared, uint32(at.Port())) {
			open = append(open, uint32(at.Port()))
		}
		if isReachable && seen.Processes.Network {
			open = append(open, api.AnyPort)
		}
	}
	slices.Sort(open)
	return slices.Compact(open)
}

// reportPorts updates the status, and reports whether the task is ready. One that has been ready stays so.
func (a *actor) reportPorts(open, missing []uint32) (isReady bool) {
	a.update(func(s *api.TaskStatus) {
		if s.State > api.TaskState_TASK_STATE_RUNNING {
			return // a task that is stopping must not become ready again
		}
		s.OpenPorts = open
		if !s.Ready && len(missing) == 0 {
			a.recordPassedCheck(s)
		}
		if !s.Ready {
			s.Message = notListening(missing)
		}
		isReady = s.Ready
	})
	return isReady
}

func notListening(ports []uint32) string {
	if slices.Contains(ports, api.AnyPort) {
		return "it doesn't listen on any port yet"
	}
	var numbers []string
	for _, port := range ports {
		numbers = append(numbers, strconv.Itoa(int(port)))
	}
	return fmt.Sprintf("it doesn't listen on port %s yet", strings.Join(numbers, " or "))
}
