package reconcile

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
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
	// Follows is set if the plan depends on how far the nodes have applied the endpoint table: plan
	// again when that changes.
	Follows bool
	// AwaitsWriter is set if a task is held for one that may be of another service: plan again when a task has ended.
	AwaitsWriter bool
	// Near has the anchors of the slots, by id, if the service is near another one.
	Near map[string]Anchor
	// Tasks has those of all slots but the quiet ones, which have one live task that stays.
	Tasks []*api.Task
	// Focus lets the next plan skip slots; it may be nil.
	Focus *Focus
	// Overdue has the ids of operations on volumes that have kept tasks stopped until their deadline, and have to end.
	Overdue []string
}

func (p *Plan) wakeAt(t time.Time) { p.Wake = span.Earlier(p.Wake, t) }

func (p *Plan) stop(t *api.Task, why *api.Phrase) {
	if t.Desired != api.TaskDesired_TASK_DESIRED_STOP {
		p.change(&api.TaskChange{Id: t.Id, Desired: api.TaskDesired_TASK_DESIRED_STOP, StopReasonPhrase: why})
	}
}

func (p *Plan) change(c *api.TaskChange) { p.Changes.Change = append(p.Changes.Change, c) }

// Service returns the plan for svc in the state v at now. focus may be nil; it only saves time.
func Service(v state.View, svc *api.Service, followed state.Followed, now time.Time, focus *Focus) *Plan {
	s := newService(v, svc, followed, now)
	if !s.loadBusy(focus) {
		s.loadAll()
	}
	return s.plan()
}

func newService(v state.View, svc *api.Service, followed state.Followed, now time.Time) *service {
	return &service{
		Plan: &Plan{Changes: &api.Changes{}}, view: v, svc: svc, followed: followed, now: now,
		slot: map[string]*api.Slot{}, tasks: map[string][]*api.Task{},
		node: v.NodeFinder(), unfit: map[string]*api.Phrase{}, explains: map[string]bool{},
	}
}

func (s *service) plan() *Plan {
	svc, stack := s.svc, s.view.Stack(s.svc.Stack)
	switch {
	case svc.Removed:
		if gone := s.stopAll(phrase.ServiceRemoved); gone && (s.mayComeBack() || len(s.view.ConsolesOf(svc.Id)) > 0) {
			s.clear()
		} else if gone {
			s.forget()
		}
	case stack.GetStopped():
		if s.stopAll(phrase.StackStopped) {
			s.clear()
		}
	case svc.Spec.Mode == api.ModeJob:
		s.reach()
		s.job()
	default:
		s.reach()
		s.slots()
		s.reload()
	}
	s.drain()
	s.collect()
	return s.Plan
}

// service is the working set of one call of Service.
type service struct {
	*Plan
	view      state.View
	svc       *api.Service
	followed  state.Followed
	now       time.Time
	quiet     quietSlots
	slotIDs   []string // of all other slots
	slot      map[string]*api.Slot
	tasks     map[string][]*api.Task // by slot, oldest attempt first
	node      func(id string) *api.Node
	unfit     map[string]*api.Phrase // by node: which constraint it fails
	hosts     map[string]bool        // see beside
	ready     map[string]*api.Phrase // what the dependencies lack, see lacks
	others    []*api.Task            // classify's buffer
	rivals    []*api.Task            // see rival
	run       *api.JobRun            // in progress, which this plan may have started
	leaving   []leaving
	spare     int         // serving tasks that may be stopped
	stopsOn   string      // id of the first node on which a drain may stop a task
	surge     int         // tasks that may be started beside others
	monitored []string    // see onProbation
	turn      *api.Phrase // see awaitsTurn
	turnKnown bool
	wished    bool            // a task should move
	explained []*api.Task     // that have their node and a wait
	explains  map[string]bool // those whose wait this plan decides
	ledger    *place.Ledger   // see homeOf
	homes     map[string]*place.Home
	dataFacts dataFacts // see data
}

// stopAll stops every task, after those of services that depend on this one, and reports whether
// all have ended.
func (s *service) stopAll(why *api.Phrase) bool {
	if spec.AtMostOne(s.svc.Spec) {
		s.reach() // its tasks aren't given up
	}
	for _, other := range s.view.Needing(s.svc.Id) {
		if (other.Removed || s.view.Stack(s.svc.Stack).GetStopped()) && dependsOn(other, s.svc.Name) &&
			other.Stack == s.svc.Stack && slices.ContainsFunc(s.view.TasksOf(other.Id), state.Live) {
			return false
		}
	}
	gone := true
	for _, ts := range s.tasks {
		for _, t := range ts {
			if state.Live(t) {
				gone = false
				s.stop(t, why)
				s.lose(t)
			}
		}
	}
	sortChanges(s.Changes)
	return gone
}

func dependsOn(svc *api.Service, name string) bool {
	return slices.ContainsFunc(svc.Spec.DependsOn, func(d *api.Dependency) bool { return d.Service == name })
}

// mayComeBack reports whether a removed service is restored if the release that removes it fails.
func (s *service) mayComeBack() bool {
	r := s.view.Underway(s.svc.Stack)
	return state.Step(r, s.svc.Name).GetAction() == api.ActionRemove && !s.view.Stack(s.svc.Stack).GetRemoved()
}

// forget deletes the rows of a removed service.
func (s *service) forget() {
	s.clear()
	s.Changes.DeleteServices = append(s.Changes.DeleteServices, s.svc.Id)
}

// clear deletes all tasks, so that their nodes clean up after them.
func (s *service) clear() {
	for _, id := range s.slotIDs {
		for _, t := range s.tasks[id] {
			s.Changes.DeleteTasks = append(s.Changes.DeleteTasks, t.Id)
		}
	}
}

// keptTasks is how many ended tasks of each slot are kept for `orch ps --all` and logs, or more if
// a limit on attempts has to count them.
const keptTasks = 5

func (s *service) kept() int {
	return max(keptTasks, int(s.svc.Spec.Restart.GetMaxAttempts())+1, int(s.svc.Spec.Job.GetRetries())+1)
}

// collect deletes the oldest ended tasks of each slot.
func (s *service) collect() {
	if s.svc.Removed || s.view.Stack(s.svc.Stack).GetStopped() {
		return
	}
	kept := s.kept()
	for _, id := range s.slotIDs {
		if s.slot[id].Removed {
			continue // vacate does it
		}
		ended := 0
		for i := len(s.tasks[id]) - 1; i >= 0; i-- {
			if t := s.tasks[id][i]; !state.Live(t) {
				if ended++; ended > kept {
					s.Changes.DeleteTasks = append(s.Changes.DeleteTasks, t.Id)
				}
			}
		}
	}
}

// defaultReschedule is how long a node may be down before its tasks are replaced, unless their
// service sets reschedule_after.
const defaultReschedule = 2 * time.Second

// rescheduleAfter returns how long t waits for its node. Tasks that are to stop anyway wait no
// longer than by default.
func (s *service) rescheduleAfter(t *api.Task) time.Duration {
	if d := s.svc.Spec.GetRescheduleAfter(); d != nil && state.Wanted(t) && !s.svc.Removed {
		return d.AsDuration()
	}
	return defaultReschedule
}

func stamp(t time.Time) *timestamppb.Timestamp { return timestamppb.New(t) }
