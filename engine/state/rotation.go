package state

import (
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// Rotation is the state of a task in the endpoint table.
type Rotation int

const (
	Out      Rotation = iota // it gets no traffic
	In                       // it takes new connections
	Draining                 // it gets no new connections, and finishes in-flight ones
)

// Followed is how far the nodes have applied the endpoint table, and what they have yet to report.
type Followed struct {
	Applied  uint64            // the epoch that every node which is up has applied
	InFlight map[string]uint32 // connections and requests to draining tasks, from all nodes

	Unreported Unreported
	Reports    uint64 // changes whenever Unreported does
}

// Unreported has the tasks that no running agent has reported to this leader, so that their statuses may be from before
// a restart of their host. It has a set of task ids for each node id; nil stands for all tasks of the node.
type Unreported map[string]map[string]bool

// HasReported reports whether a task's status was confirmed by its node's current session.
func (f Followed) HasReported(t *api.Task) bool {
	tasks, some := f.Unreported[t.NodeId]
	return !some || tasks != nil && !tasks[t.Id]
}

// Everywhere is the Followed of a cluster whose nodes apply each epoch at once.
var Everywhere = Followed{Applied: math.MaxUint64}

// RotationOf returns the rotation of a task; nil is Out.
func RotationOf(t *api.Task) Rotation {
	switch {
	case !Live(t), t.Status.GetReadySince() == nil, t.Unreachable, t.Console != nil:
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
	return Wanted(t) && t.Status.GetState() >= api.TaskState_TASK_STATE_STARTING && !t.Unreachable &&
		t.Console == nil && t.Status.UnobservedSince == nil && RotationOf(t) == Out
}

// IsSlow reports whether a task has been ready, and isn't now only because its health checks time out. Such tasks get
// traffic while their service has no ready one. Apply must not depend on it: older engines don't know the field.
func IsSlow(t *api.Task) bool {
	return t.GetStatus().GetSlow() && t.Status.ReadySince != nil && Wanted(t) && t.Console == nil &&
		(!t.Unreachable || t.Status.UnobservedSince != nil) // a busy host's Docker often hangs, too
}

// part is the entry of a task in the endpoint table.
type part struct {
	rotation Rotation
	listed   bool // the table has the task: it gets traffic, or has a role or addresses in networks
}

func partOf(t *api.Task) part {
	r := RotationOf(t)
	return part{r, r != Out || OnNetworks(t) || Live(t) && len(t.RoleSince) > 0}
}

// OnNetworks reports whether a task has addresses in networks across hosts, and runs or will run.
func OnNetworks(t *api.Task) bool {
	return t.GetNodeId() != "" && len(t.GetAddresses()) > 0 && Live(t)
}

// Listed reports whether the endpoint table has a task.
func Listed(t *api.Task) bool { return t.GetEpoch() > 0 && (partOf(t).listed || IsSlow(t)) }

// Reached reports whether others connect to tasks of a service by the endpoint table: it has ports
// or, in that version, networks.
func Reached(v View, service, version string) bool {
	return len(v.Service(service).GetSpec().GetPorts()) > 0 ||
		len(v.Version(service, version).GetTask().GetNetworks()) > 0
}

// DrainEnd returns the time at which a task that is being stopped has to have drained.
func DrainEnd(v View, t *api.Task) time.Time {
	return t.StopSince.AsTime().Add(v.Version(t.ServiceId, t.Version).GetTask().GetDrain().AsDuration())
}

// IsScaledAway reports whether a task is stopping because its slot is no longer wanted.
func IsScaledAway(t *api.Task) bool {
	return Live(t) && t.StopReasonPhrase.GetCode() == phrase.SlotUnwanted.Code
}

// IsLingering reports whether a task that was scaled away is draining beyond its DrainEnd. Nothing may wait for it:
// others either ignore it or end its drain.
func IsLingering(t *api.Task) bool {
	return Live(t) && t.Wait.GetReasonPhrase().GetCode() == phrase.Lingers.Code
}

// IsTurnedOff reports whether an operator wants all tasks of a service to end, even those that linger.
func IsTurnedOff(v View, svc *api.Service) bool {
	return svc.Removed || v.Stack(svc.Stack).GetStopped() ||
		svc.Spec.Mode == api.ModeReplicated && Replicas(svc) == 0 && !IsAsleep(svc)
}

// HasLingering reports whether any task lingers, may be about to, or is stopping afterward.
func (v View) HasLingering() bool { return exists(v.db.Find(lingeringTasks, lingering)) }

const lingering = "lingering"

func lingeringKey(t *api.Task) string {
	if IsScaledAway(t) {
		return lingering
	}
	return ""
}

// putTask writes a task's row. An entry that changes the task's part in the endpoint table becomes
// its epoch: the change counts once every node has applied that epoch.
func (w *writer) putTask(old, t *api.Task) {
	was, is := partOf(old), partOf(t)
	isUnready := IsUnready(t)
	hasMoved := old.GetStatus().GetAddress() != t.Status.GetAddress()
	if (was != is || (is.rotation != Out || len(t.RoleSince) > 0) && hasMoved || w.changesRoles(old, t) ||
		(isUnready != IsUnready(old) || isUnready && hasMoved) && w.Service(t.ServiceId).GetSpec().GetServeUnready()) &&
		Reached(w.View, t.ServiceId, t.Version) {
		t.Epoch = w.index
	}
	w.noteUse(old, t)
	w.put(taskTable, t)
	w.noteWriter(old, t)
	if was.rotation != In && is.rotation == In {
		w.noteServing(w.Service(t.ServiceId))
	}
}

// drain starts the draining of a task that is to stop. One that can't have anything in flight has
// drained at once.
func (w *writer) drain(t *api.Task) {
	if RotationOf(t) != Draining || !Reached(w.View, t.ServiceId, t.Version) {
		t.Drained = true
		return
	}
	t.Wait = &api.Wait{Since: w.now, Deadline: timestamppb.New(DrainEnd(w.View, t))}
	t.Wait.Reason, t.Wait.ReasonPhrase = w.stored(phrase.Draining)
}

// Traffic is how a rollout splits its service's traffic between the two versions.
type Traffic struct {
	Steered bool     // false: it is spread over the tasks of both versions alike
	New     uint32   // percentage of the connections, or requests, that the new version gets
	Mirror  uint32   // percentage of the requests of which the new version gets copies
	Methods []string // of the mirrored requests; empty: those that change nothing
}

// Equal reports whether two splits are the same.
func (t Traffic) Equal(o Traffic) bool {
	return t.Steered == o.Steered && t.New == o.New && t.Mirror == o.Mirror && slices.Equal(t.Methods, o.Methods)
}

// TrafficOf returns how a rollout splits the traffic now; nil: not at all.
func TrafficOf(r *api.Rollout) Traffic {
	if r.GetOutcome() != "" && !Halted(r) {
		return Traffic{}
	}
	for i := len(r.GetJournal()) - 1; i >= 0; i-- {
		if op := r.Journal[i]; op.Kind == api.OpTraffic && op.Ok {
			// Nothing watches a halted rollout, so its new version loses a share that is still on trial.
			if r.Phase == api.PhaseRollback || Halted(r) && op.Count < 100 && slices.ContainsFunc(r.Journal, isWatch) {
				return Traffic{Steered: true}
			}
			return Traffic{Steered: true, New: uint32(op.Count), Mirror: uint32(op.Mirror), Methods: op.Methods}
		}
	}
	return Traffic{}
}

func isWatch(op *api.Op) bool { return op.Kind == api.OpWatch }

// IsStandingBy reports whether a rollout's new version has all traffic, and is watched while the old tasks still run.
// nil isn't.
func IsStandingBy(r *api.Rollout) bool {
	n := len(r.GetJournal())
	return n > 0 && isWatch(r.Journal[n-1]) && TrafficOf(r).New == 100
}
