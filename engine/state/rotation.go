package state

import (
	"math"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// The endpoint table tells the nodes which tasks get the traffic of each service. The leader derives it from the rows
// of tasks; see engine/dispatch/DESIGN.md.
//
// A task is Out until it is ready, and then In. When it is told to stop, it is Draining, and Out again once nothing is
// in flight. Each such change sets the task's epoch to the index of its entry. Nodes report the epoch that they have
// applied, so the leader can tell when all of them use a new task, or have stopped using an old one.

// Rotation is the state of a task in the endpoint table.
type Rotation int

const (
	Out      Rotation = iota // it gets no traffic
	In                       // it takes new connections
	Draining                 // it gets no new connections, and finishes in-flight ones
)

// NodeProgress is how far the nodes have applied the endpoint table, and what they have yet to report.
type NodeProgress struct {
	Applied  uint64            // the epoch that every node which is up has applied
	InFlight map[string]uint32 // connections and requests to draining tasks, from all nodes
	Requests map[string]uint32 // the part of InFlight that is known to be HTTP requests; see api.Followed

	Unreported Unreported
	Reports    uint64 // changes whenever Unreported does
}

// Unreported has the tasks that no running agent has reported to this leader, so that their statuses may be from before
// a restart of their host. It has a set of task ids for each node id; nil stands for all tasks of the node.
type Unreported map[string]map[string]bool

// HasReported reports whether a task's status was confirmed by its node's current session.
func (p NodeProgress) HasReported(t *api.Task) bool {
	unreported, hasUnreported := p.Unreported[t.NodeId]
	if !hasUnreported {
		return true
	}
	if unreported == nil {
		return false // the node has reported nothing yet
	}
	return !unreported[t.Id]
}

// Everywhere is the NodeProgress of a cluster whose nodes apply each epoch at once.
var Everywhere = NodeProgress{Applied: math.MaxUint64}

// RotationOf returns the rotation of a task; nil is Out.
func RotationOf(t *api.Task) Rotation {
	switch {
	case !IsReplica(t) || t.Unreachable: // consoles and tasks that have ended aren't replicas
		return Out
	case t.Status.GetReadySince() == nil: // it has never been ready, so it has nothing to drain either
		return Out
	case t.Desired == api.TaskDesired_TASK_DESIRED_STOP && t.Drained:
		return Out
	case t.Desired == api.TaskDesired_TASK_DESIRED_STOP:
		return Draining
	case Ready(t):
		return In
	}
	return Out
}

// IsUnready reports whether a task runs and is wanted, but isn't ready. With serve_unready, such tasks get traffic
// while their service has no ready one.
func IsUnready(t *api.Task) bool {
	if !Runs(t) || t.Console != nil {
		return false
	}
	if t.Unreachable || t.Status.UnobservedSince != nil {
		return false // nobody knows whether it still runs
	}
	return RotationOf(t) == Out
}

// IsSlow reports whether a task has been ready, and isn't now only because its health checks time out, which its agent
// reports as Status.Slow. Such a task is Out, but gets traffic while its service has no ready one.
//
// Apply must not depend on it, because older engines don't know the field. So being slow gives a task no new epoch, and
// package dispatch watches for that change itself.
func IsSlow(t *api.Task) bool {
	if !t.GetStatus().GetSlow() || t.Status.ReadySince == nil {
		return false
	}
	if !Wanted(t) || t.Console != nil {
		return false
	}
	// A task that is only unreachable because its node can't observe it still counts: a busy host's Docker often hangs.
	return !t.Unreachable || t.Status.UnobservedSince != nil
}

// endpoint is the entry of a task in the endpoint table.
type endpoint struct {
	rotation Rotation
	listed   bool // the table has the task: it gets traffic, or has a role or addresses in networks
}

func endpointOf(t *api.Task) endpoint {
	rotation := RotationOf(t)
	hasRole := Live(t) && len(t.RoleSince) > 0 // its agent reports a role for it, such as "primary"
	return endpoint{rotation: rotation, listed: rotation != Out || OnNetworks(t) || hasRole}
}

// OnNetworks reports whether a task has addresses in networks across hosts, and runs or will run.
func OnNetworks(t *api.Task) bool {
	return t.GetNodeId() != "" && len(t.GetAddresses()) > 0 && Live(t)
}

// Listed reports whether the endpoint table has a task. A task without an epoch has never been in it.
func Listed(t *api.Task) bool { return t.GetEpoch() > 0 && (endpointOf(t).listed || IsSlow(t)) }

// HasEndpoints reports whether others connect to tasks of a service by the endpoint table: it has ports
// or, in that version, networks.
func HasEndpoints(v View, service, version string) bool {
	return len(v.Service(service).GetSpec().GetPorts()) > 0 ||
		len(v.Version(service, version).GetTask().GetNetworks()) > 0
}

// DrainEnd returns the time at which a task that is being stopped has to have drained.
func DrainEnd(v View, t *api.Task) time.Time {
	return t.StopSince.AsTime().Add(v.Version(t.ServiceId, t.Version).GetTask().GetDrain().AsDuration())
}

// putTask writes a task's row; old is nil for a new task. An entry that changes what the endpoint table says about the
// task becomes its epoch: the change counts once every node has applied that epoch.
func (w *writer) putTask(old, t *api.Task) {
	if w.changesEndpoint(old, t) && HasEndpoints(w.View, t.ServiceId, t.Version) {
		t.Epoch = w.index
	}
	w.noteVolumeUse(old, t) // its start or end shows that its volumes exist, or may have data
	w.noteVolumesLeft(old, t)
	w.put(taskTable, t)
	w.noteSnapshotWriter(old, t) // it may write what a snapshot of a volume lacks
	if RotationOf(t) == In && RotationOf(old) != In {
		// A route may now take over from another stack. That goes by the stored tasks, so it has to follow the put.
		w.noteWaitingHandOvers(w.Service(t.ServiceId))
	}
}

// changesEndpoint reports whether a change of a task affects the endpoint table. old may be nil.
func (v View) changesEndpoint(old, t *api.Task) bool {
	entry := endpointOf(t)
	if entry != endpointOf(old) {
		return true
	}
	hasNewAddress := old.GetStatus().GetAddress() != t.Status.GetAddress()
	getsTraffic := entry.rotation != Out || len(t.RoleSince) > 0 // a role's holder needn't be ready
	if getsTraffic && hasNewAddress {
		return true
	}
	if v.changesRoles(old, t) {
		return true
	}
	// The table only marks unready tasks for a service with serve_unready. Slow tasks must not count here; see IsSlow.
	isUnready := IsUnready(t)
	changesUnready := isUnready != IsUnready(old) || (isUnready && hasNewAddress)
	return changesUnready && v.Service(t.ServiceId).GetSpec().GetServeUnready()
}

// startDraining starts the draining of a task that is to stop. One that can't have anything in flight has
// drained at once.
func (w *writer) startDraining(t *api.Task) {
	if RotationOf(t) != Draining || !HasEndpoints(w.View, t.ServiceId, t.Version) {
		t.Drained = true
		return
	}
	t.Wait = &api.Wait{Since: w.now, Deadline: timestamppb.New(DrainEnd(w.View, t))}
	t.Wait.Reason, t.Wait.ReasonPhrase = w.textOrPhrase(phrase.Draining)
}
