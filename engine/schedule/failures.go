package schedule

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// Placement prefers nodes on which a version hasn't failed recently, which means after Request.FailuresAfter. If a task
// fails by itself, the node may not be to blame, so that takes failureThreshold failures. If the agent reports that its
// host keeps a task from starting, once is enough.

// failureMemory is how long a failure counts against its node.
const failureMemory = 5 * time.Minute

// failureThreshold is how many failures of one version on a node count against the node.
const failureThreshold = 3

type versionKey struct{ service, version string }

// failures is what went wrong with the tasks of one version. Its maps are by node id.
type failures struct {
	own   map[string]int          // tasks that have failed by themselves, as far as the state still has them
	host  map[string]int          // tasks that their host kept from starting
	times map[string]failureTimes // the results of timesOn so far
}

// failureTimes says when one version has failed on one node. A time is zero if there are too few failures.
type failureTimes struct {
	own     time.Time // the oldest of the last failureThreshold failures: if it is recent, all of them are
	host    time.Time // the last fault of the host
	isStuck bool      // the host keeps a task from starting right now

	unstarted time.Time // like own, but only for tasks that have failed before they ran, as on a pull
}

// timesOn returns when the version of a request has failed on a node. It reads the node's tasks only if there may be
// enough failures.
func (p *placer) timesOn(r Request, node string) failureTimes {
	key := versionKey{r.Service.Id, r.Task.Version}
	f, known := p.failures[key]
	if !known {
		f.own, f.host = p.cluster.FailuresByNode(r.Service.Id, r.Task.Version)
		f.times = map[string]failureTimes{}
		p.failures[key] = f
	}
	if f.own[node] < failureThreshold && f.host[node] == 0 {
		return failureTimes{}
	}
	if _, known := f.times[node]; !known {
		f.times[node] = failureTimesOf(key, p.cluster.TasksOn(node))
	}
	return f.times[node]
}

// failureTimesOf finds the failures of a version among the tasks of a node.
func failureTimesOf(key versionKey, tasks []*api.Task) failureTimes {
	var times failureTimes
	var ownFailures, unstarted []time.Time
	for _, t := range tasks {
		if t.ServiceId != key.service || t.Version != key.version {
			continue
		}
		at := t.Status.GetStateSince().AsTime()
		if t.Status.GetHostFaultSince() != nil {
			times.isStuck = times.isStuck || state.Live(t) // its agent is still trying
			times.host = span.Later(times.host, at)
		} else if t.Status.GetState() == api.TaskState_TASK_STATE_FAILED {
			ownFailures = append(ownFailures, at)
			if t.Status.StartedAt == nil {
				unstarted = append(unstarted, at)
			}
		}
	}
	times.own = oldestOfLast(ownFailures)
	times.unstarted = oldestOfLast(unstarted)
	return times
}

// oldestOfLast returns the oldest of the last failureThreshold times, or the zero time if there are fewer.
func oldestOfLast(times []time.Time) time.Time {
	if len(times) < failureThreshold {
		return time.Time{}
	}
	slices.SortFunc(times, time.Time.Compare)
	return times[len(times)-failureThreshold]
}

// cannotStartOn reports whether the version of a request has recently been unable to start on a node, because of its
// host or several times for another reason.
func (p *placer) cannotStartOn(r Request, node string) bool {
	return p.hasHostFault(r, node) || p.timesOn(r, node).unstarted.After(r.FailuresAfter)
}

// hasHostFault reports whether a node's host has recently kept the version of a request from starting.
func (p *placer) hasHostFault(r Request, node string) bool {
	at := p.timesOn(r, node)
	return at.isStuck || at.host.After(r.FailuresAfter)
}

// hasFailed reports whether the version of a request has recently failed on a node, too often or because of the host.
func (p *placer) hasFailed(r Request, node string) bool {
	return p.hasHostFault(r, node) || p.timesOn(r, node).own.After(r.FailuresAfter)
}
