package reconcile

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/place"
	"orch/internal/span"
)

// Plan is the changes that one service needs now.
type Plan struct {
	Changes *api.Changes
	// Place lists the tasks that may be placed now: those among Changes.Create, and older ones
	// without a node.
	Place []*api.Task
	// Moves lists the tasks that should leave their nodes. The first Spare of those for which
	// another node is found may do so now.
	Moves []Move
	Spare int
	// Wake is when to plan again even if nothing changes; zero: never.
	Wake time.Time
	// AwaitsNodes is set if the plan depends on how far the nodes have applied the endpoint table: plan
	// again when that changes.
	AwaitsNodes bool
	// AwaitsWriter is set if a task is held for one that may be of another service: plan again when a task has ended.
	AwaitsWriter bool
	// Near has the anchors of the slots, by id, if the service is near another one.
	Near map[string]Anchor
	// Tasks has the tasks of the slots that the plan has loaded. Each other slot has one live task, which stays.
	Tasks []*api.Task
	// Focus lets the next plan skip slots; it may be nil.
	Focus *Focus
	// Overdue has the ids of operations on volumes that have kept tasks stopped until their deadline, and have to end.
	Overdue []string
}

// wakeAt asks for another plan by t at the latest. It ignores the zero time.
func (p *Plan) wakeAt(t time.Time) { p.Wake = span.Earlier(p.Wake, t) }

func (p *Plan) stop(t *api.Task, why *api.Phrase) {
	if t.Desired != api.TaskDesired_TASK_DESIRED_STOP {
		p.change(&api.TaskChange{Id: t.Id, Desired: api.TaskDesired_TASK_DESIRED_STOP, StopReasonPhrase: why})
	}
}

func (p *Plan) change(c *api.TaskChange) { p.Changes.Change = append(p.Changes.Change, c) }

// Service returns the plan for svc in the state v at now. focus may be nil; it only saves time. followed is what the
// leader knows beyond the state: how far the nodes have applied the endpoint table, and what they have reported.
func Service(v state.View, svc *api.Service, followed state.NodeProgress, now time.Time, focus *Focus) *Plan {
	s := newService(v, v.WithPolicyOfRun(svc), followed, now)
	s.load(s.smallestScope(focus))
	return s.plan()
}

// plan runs the steps for the service's situation. updateReachability comes before the slots, because the first wait
// that is set for a task wins. finishDrains and pruneHistory only go by the stored tasks.
func (s *service) plan() *Plan {
	switch {
	case s.svc.Removed:
		s.planRemoval()
	case s.isStackStopped():
		if allEnded := s.stopAll(phrase.StackStopped); allEnded {
			s.deleteAllTasks()
		}
	case s.isJob():
		s.updateReachability()
		s.planJob()
	default:
		s.updateReachability()
		s.planSlots()
		s.reload()
	}
	s.finishDrains()
	s.pruneHistory()
	return s.Plan
}

// service is the working set of one call of Service. Its rows are never changed: each decision is added to Plan, so
// later steps of the same call still see the tasks as they are stored. doc.go defines the terms.
type service struct {
	*Plan
	view     state.View
	svc      *api.Service
	followed state.NodeProgress
	now      time.Time
	node     func(id string) *api.Node

	// The plan's scope.
	slotIDs     []string               // of the loaded slots
	slot        map[string]*api.Slot   // the loaded slots, by id
	tasks       map[string][]*api.Task // by slot id, oldest attempt first
	globalNodes []*api.Node            // on which a global service is planned for
	skipped     skippedSlots

	// What the plan has decided so far.
	budget     budget // not used for a job, or a service that is shutting down
	evictions  []eviction
	hasNewWait map[string]bool // ids of the tasks whose wait this plan decides
	isSpare    map[string]bool // ids of the tasks that a lower count doesn't stop yet

	// Caches, each of which belongs to the method that its comment names.
	unfit        map[string]*api.Phrase        // whyUnfit, by node id
	hosts        map[string]bool               // hostsAnchor, by node id
	unmet        map[dependencyKey]*api.Phrase // whyUnmet
	rivals       lazy[[]*api.Task]             // rival
	monitored    []string                      // isMonitored
	turn         lazy[*api.Phrase]             // whyNotItsTurn
	ledger       *place.Ledger                 // homeOf
	homes        map[string]*place.Home        // homeOf, by slot id
	dataRollback lazy[dataRollback]            // rollbackOfData
	replaced     lazy[[]*api.Volume]           // commonStopWait
	unproven     lazy[[]*api.Slot]             // countUnproven
	paused       lazy[state.Pause]             // pause
	listener     lazy[*api.Task]               // exampleFor
	troubleEnd   lazy[time.Time]               // isOverdue
	databases    lazy[[]*api.Service]          // passwordWait
	anyServes    lazy[bool]                    // hasServingTask
}

// lazy is a value that is computed on first use.
type lazy[T any] struct {
	value T
	known bool
}

func (l *lazy[T]) get(compute func() T) T {
	if !l.known {
		l.value, l.known = compute(), true
	}
	return l.value
}

func newService(v state.View, svc *api.Service, followed state.NodeProgress, now time.Time) *service {
	return &service{
		Plan: &Plan{Changes: &api.Changes{}}, view: v, svc: svc, followed: followed, now: now,
		node: v.NodeFinder(), unfit: map[string]*api.Phrase{}, hasNewWait: map[string]bool{},
	}
}

func (s *service) isJob() bool { return s.svc.Spec.Mode == api.ModeJob }

func (s *service) isGlobal() bool { return s.svc.Spec.Mode == api.ModeGlobal }

func (s *service) isStackStopped() bool { return s.view.Stack(s.svc.Stack).GetStopped() }

// isShuttingDown reports whether all tasks of the service have to stop.
func (s *service) isShuttingDown() bool { return s.svc.Removed || s.isStackStopped() }

func stamp(t time.Time) *timestamppb.Timestamp { return timestamppb.New(t) }
