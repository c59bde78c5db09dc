package schedule

import (
	"slices"
	"time"

	"orch/engine/api"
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
	// Loose makes Pin a preference: if that node can't run the task, any other will do.
	Loose bool
	// Tolerant accepts the node of Pin even if it is drained or paused.
	Tolerant bool
	// Fallback is the id of a node that is accepted even if it is drained or paused, but only if no other one fits.
	Fallback string

	Networked bool     // the task needs networks across hosts
	External  []string // networks that must be on the node
	Volumes   []string // external volumes that must be on the node
	// Unfit returns why the task's volumes rule a node out, by its id, or nil. It may be nil. Requests that are
	// otherwise alike share the first one's.
	Unfit func(node string) *api.Phrase
	// Together is set if the task has to run with others, or should.
	Together *Together

	// Leave is set for an optional move. It is the id of the slot's current node, and the task only gets another one if
	// that improves the balance.
	Leave string
	// Moves says that the slot has a task which keeps running until there is room for this one.
	Moves bool
	Avoid string // id of the node that is the last choice
	Keep  string // id of the node that is preferred among those with equally few tasks of the service

	// Instead is a task whose room and ports count as free on its node, as this one takes its place. It may be nil.
	Instead     *api.Task
	InsteadSpec *api.TaskSpec
	// Before is the task that this one replaces, if that may stop first when no node has room for both. It may be nil.
	Before     *api.Task
	BeforeSpec *api.TaskSpec

	// Forget is the time up to which failures of the version on a node don't count. Later ones break ties.
	Forget time.Time
	// Wary makes the nodes with such failures the last choice, even at the cost of balance.
	Wary bool
	// Elsewhere rules out the nodes whose host has kept this version from starting.
	Elsewhere bool
}

// IsTied reports whether only the node of Pin will do.
func (r Request) IsTied() bool { return r.Pin != "" && !r.Loose }

// Decision is the answer to the request at the same position: a node, or the reason why no node
// fits. If both are set, the node has room once Request.Before has stopped, and the reason is why
// no node has room for both tasks.
type Decision struct {
	Node   string
	Reason *api.Phrase
}

// goesFirst reports whether a request is placed before the others, because data or an anchor leaves its task only one
// node. That excludes the tasks of global services, which have no PinWhy, and slots that keep running elsewhere.
func (r Request) goesFirst() bool { return r.IsTied() && r.PinWhy != nil && !r.Moves }

// areAlike reports whether two requests differ in nothing that a filter or a score depends on.
func areAlike(a, b Request) bool {
	if a.isSingle() || b.isSingle() {
		return false
	}
	if a.Instead != nil || b.Instead != nil {
		return false // each gets the room of another task
	}
	// The spec and the networks follow from the version. Place tries Fallback and Before for each request separately.
	return a.goesFirst() == b.goesFirst() &&
		a.Service.Id == b.Service.Id &&
		a.Task.Version == b.Task.Version &&
		a.Pin == b.Pin &&
		a.Leave == b.Leave &&
		a.Avoid == b.Avoid &&
		a.Keep == b.Keep &&
		a.Tolerant == b.Tolerant &&
		a.Wary == b.Wary &&
		a.Forget.Equal(b.Forget) &&
		a.Elsewhere == b.Elsewhere &&
		slices.Equal(a.Volumes, b.Volumes)
}

// isSingle reports whether a request depends on those before it, or may need several tries.
func (r Request) isSingle() bool { return r.Loose || r.Together != nil }
