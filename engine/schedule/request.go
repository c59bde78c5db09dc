package schedule

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// Request asks for a node for one task.
type Request struct {
	Task    *api.Task
	Service *api.Service
	Spec    *api.TaskSpec
	Stack   *api.StackSpec // declares its volumes and networks

	// Pin is the id of the only allowed node; empty: any node will do.
	Pin string
	// PinWhy tells operators what ties the task to Pin, such as a volume. It is nil for a global service.
	PinWhy *api.Phrase
	// PinIsOptional allows any other node if Pin can't run the task, as when the volume there has no data yet.
	PinIsOptional bool
	// AcceptsInactive lets the task use Pin even if that node is drained or paused.
	AcceptsInactive bool
	// FallbackNode is the id of a node that is accepted even if it is drained or paused, but only if no other one fits.
	FallbackNode string

	Networked        bool     // the task needs networks across hosts
	ExternalNetworks []string // networks that must be on the node
	ExternalVolumes  []string // volumes that must be on the node
	// Unfit returns why the task's volumes rule a node out, by its id, or nil. It may be nil. A batch of requests
	// uses the first one's.
	Unfit func(node string) *api.Phrase
	// Together is set if the task has to run with others, or should.
	Together *Together
	// Apart is set if the task's new volume should not share a node with another one.
	Apart Apart

	Predecessor Predecessor
	// InSurge says that the task belongs to a surge, which may take the place of the service's other tasks.
	InSurge bool
	// IsMove says that the slot has a task which keeps running until there is room for this one.
	IsMove bool
	// RebalanceFrom is the id of the slot's current node, if the task should only get a node that improves the balance.
	RebalanceFrom string
	AvoidNode     string // id of the node that is the last choice
	PreferNode    string // id of the node that wins among nodes with equally few tasks of the service

	// Failures of the task's version on a node count if they are later than FailuresAfter. By default, they only break
	// ties.
	FailuresAfter       time.Time
	AvoidsFailedNodes   bool // such nodes are the last choice, even at the cost of balance
	ExcludesFaultyHosts bool // nodes whose host has kept the version from starting are ruled out
}

// NewRequest returns a request with what a task's version needs from a node. stack is the one that declares svc.
func NewRequest(v state.View, stack *api.StackSpec, svc *api.Service, t *api.Task, now time.Time) Request {
	return Request{
		Task: t, Service: svc, Stack: stack,
		Spec:             cmp.Or(v.Version(svc.Id, t.Version).GetTask(), svc.Spec.GetTask()),
		Networked:        len(v.AttachedTo(svc.Id, t.Version)) > 0,
		ExternalNetworks: v.ExternalNetworks(svc.Id, t.Version),
		ExternalVolumes:  v.ExternalVolumes(t),
		InSurge:          state.SlotRoleOf(v.Slot(t.SlotId)).InSurge(),
		FailuresAfter:    now.Add(-failureMemory),
	}
}

// Apart makes the node of another volume the last choice. If both volumes are new, the one that is placed second avoids
// the first.
type Apart struct {
	Own, From string // ids of the volumes
	Node      string // id of the node that has From; empty: none yet
}

// Predecessor is the task that a new one replaces in its slot. With the zero value, there is no room to take over.
type Predecessor struct {
	Task *api.Task
	Spec *api.TaskSpec
	Room RoomUse
}

// RoomUse says whether a task may use the resources and ports of its predecessor.
type RoomUse int

// The values of RoomUse.
const (
	RoomTaken        RoomUse = iota // the two tasks run side by side
	RoomAsLastResort                // the predecessor stops first if no node has room for both
	RoomFree                        // the two never run together
)

// ForbidLastResort keeps the scheduler from asking the predecessor to stop first.
func (p *Predecessor) ForbidLastResort() {
	if p.Room == RoomAsLastResort {
		p.Room = RoomTaken
	}
}

func (p Predecessor) freesRoomOn(c *candidate) bool {
	return p.Room == RoomFree && p.Task.NodeId == c.Id
}

// TieTo makes a node the only allowed one. why is the new PinWhy.
func (r *Request) TieTo(node string, why *api.Phrase) {
	r.Pin, r.PinWhy = node, why
	r.PinIsOptional = false
}

// IsTied reports whether only the node of Pin will do.
func (r Request) IsTied() bool { return r.Pin != "" && !r.PinIsOptional }

// Decision is the response to the request at the same position. It has either a Node or a Reason.
type Decision struct {
	Node   string
	Reason *api.Phrase // why no node fits
	// WhyStopFirst is set if Node only has room once the predecessor has stopped. It says why no node fits both tasks.
	WhyStopFirst *api.Phrase
}

// goesFirst reports whether a request is placed before the others, because data or an anchor leaves its task only one
// node. That excludes the tasks of global services, which have no PinWhy, and slots that keep running elsewhere.
func (r Request) goesFirst() bool { return r.IsTied() && r.PinWhy != nil && !r.IsMove }

// spreadsAsSurge reports whether a task has a choice of nodes, and should keep apart from the rest of its surge.
func (r Request) spreadsAsSurge() bool { return r.InSurge && r.Pin == "" }

// canShareBatch reports whether two requests differ in nothing that a filter or a score depends on.
func (p *placer) canShareBatch(a, b Request) bool {
	if a.needsSeveralTries() || b.needsSeveralTries() {
		return false
	}
	if a.Predecessor.Room == RoomFree || b.Predecessor.Room == RoomFree {
		return false // each gets the room of another task
	}
	if p.hasKeptRoom(a) || p.hasKeptRoom(b) {
		return false // the room is only kept for that slot
	}
	// The spec and the networks follow from the version. The last resorts are tried for each request separately.
	return a.goesFirst() == b.goesFirst() &&
		a.Service.Id == b.Service.Id &&
		a.Task.Version == b.Task.Version &&
		a.InSurge == b.InSurge &&
		a.Pin == b.Pin &&
		a.RebalanceFrom == b.RebalanceFrom &&
		a.AvoidNode == b.AvoidNode &&
		a.Apart == b.Apart &&
		a.PreferNode == b.PreferNode &&
		a.AcceptsInactive == b.AcceptsInactive &&
		a.AvoidsFailedNodes == b.AvoidsFailedNodes &&
		a.FailuresAfter.Equal(b.FailuresAfter) &&
		a.ExcludesFaultyHosts == b.ExcludesFaultyHosts &&
		slices.Equal(a.ExternalVolumes, b.ExternalVolumes)
}

// needsSeveralTries reports whether a request has preferences that placeOne tries one after the other.
func (r Request) needsSeveralTries() bool { return r.PinIsOptional || r.Together != nil }
