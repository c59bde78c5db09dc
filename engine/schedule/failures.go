package schedule

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// FailureMemory is how long a failure counts against its node.
const FailureMemory = 5 * time.Minute

// badNode is how many failures of one version on a node count against the node.
const badNode = 3

// failures is what went wrong with the tasks of one version, by node.
type failures struct {
	own, host map[string]int // the kept tasks that have failed, and those that their host kept from starting
	times     map[string]failureTimes
}

// failureTimes has the times up to which a node's failures of one version were enough to count. They are zero if there
// are too few.
type failureTimes struct {
	own, host time.Time
	isStuck   bool // the host keeps a task from starting right now
}

// timesOn returns when the version of a request has failed on a node. It reads the node's tasks only if there may be
// enough failures.
func (p *placer) timesOn(r Request, node string) failureTimes {
	key := [2]string{r.Service.Id, r.Task.Version}
	f, known := p.failures[key]
	if !known {
		f.own, f.host = p.cluster.FailuresByNode(r.Service.Id, r.Task.Version)
		f.times = map[string]failureTimes{}
		p.failures[key] = f
	}
	at, known := f.times[node]
	if known || f.own[node] < badNode && f.host[node] == 0 {
		return at
	}
	var ends []time.Time
	for _, t := range p.cluster.TasksOn(node) {
		switch end := t.Status.GetStateSince().AsTime(); {
		case t.ServiceId != r.Service.Id || t.Version != r.Task.Version:
		case t.Status.GetHostFaultSince() != nil:
			if at.isStuck = at.isStuck || state.Live(t); end.After(at.host) {
				at.host = end
			}
		case t.Status.GetState() == api.TaskState_TASK_STATE_FAILED:
			ends = append(ends, end)
		}
	}
	if slices.SortFunc(ends, time.Time.Compare); len(ends) >= badNode {
		at.own = ends[len(ends)-badNode]
	}
	f.times[node] = at
	return at
}

// hasHostFault reports whether a node's host has recently kept the version of a request from starting.
func (p *placer) hasHostFault(r Request, node string) bool {
	at := p.timesOn(r, node)
	return at.isStuck || at.host.After(r.Forget)
}

// hasFailed reports whether the version of a request has recently failed on a node, too often or because of the host.
func (p *placer) hasFailed(r Request, node string) bool {
	return p.hasHostFault(r, node) || p.timesOn(r, node).own.After(r.Forget)
}
