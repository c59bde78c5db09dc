package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/traffic"
)

// A visit requests the paths of a service's routes from one task, so that a version is tested without any client. The
// old version is asked once, and only shows whether these paths can be expected to work. The new one is asked again
// until it serves them, or has had enough time.

const (
	// oldVisitTimeout is short, because a release may be the fix for a version that hangs.
	oldVisitTimeout = 2 * time.Second
	// visitInterval is the pause between two visits to a new task.
	visitInterval = 500 * time.Millisecond
	// errorPatience is for how long a new task may respond with errors.
	errorPatience = 2 * time.Second
	// startPatience replaces it while a task that passes its health check says that it is still starting. One without a
	// check gets as long as any task has to become ready.
	startPatience = 30 * time.Second
)

// visit sends the next requests of a visit once they are due, and judges the result.
func (s *step) visit(op *api.Op) (wake time.Time) {
	task, declared, other := s.servingTask(s.rollout.ToVersion), s.rollout.To, s.rollout.From
	if op.Text == api.VisitOld {
		task, declared, other = s.oldTaskToVisit(), s.rollout.From, s.rollout.To
	}
	if task == nil {
		s.passOpenOp(op, "")
		return time.Time{}
	}
	last := lastSample(op)
	if due := last.At.AsTime().Add(visitInterval); len(op.Samples) > 0 && s.now.Before(due) {
		return due
	}
	visit := visitOf(declared, task, timeoutOfVisit(op))
	visit.keepShared(visitOf(other, task, 0))
	sample := s.sendVisit(op, visit)
	if sample == nil {
		return time.Time{}
	}
	isRepeated := len(op.Samples) > 0
	op.Samples = []*api.Sample{sample}
	switch {
	case sample.Ok:
		s.passOpenOp(op, sample.Reason)
	case op.Text == api.VisitOld:
		s.failOpenOp(op, Short(task.SlotId)+" "+sample.Reason)
	case s.isExcused(op):
		s.passOpenOp(op, "a service that it depends on has been down")
	case isRepeated && s.now.Sub(op.BegunAt.AsTime()) >= patienceFor(sample, task, declared):
		s.failOpenOp(op, Short(task.SlotId)+" "+sample.Reason)
	default:
		s.out.Update = op
	}
	return time.Time{}
}

// oldTaskToVisit returns a task that shows what to expect of the new version, or nil.
func (s *step) oldTaskToVisit() *api.Task {
	if len(s.svc.Roles) > 0 {
		return nil // a primary may well serve a path that its replicas refuse
	}
	// After a retry, most slots may have the new version already. The few old tasks couldn't serve all clients while
	// the new ones are tested.
	if !state.IsOnTrial(s.rollout) && s.hasUpdatedSlot() {
		return nil
	}
	return s.servingTask(s.rollout.FromVersion)
}

func (s *step) hasUpdatedSlot() bool { return len(s.outdatedSlots()) < len(s.regularSlots()) }

func timeoutOfVisit(op *api.Op) time.Duration {
	if op.Text == api.VisitOld {
		return oldVisitTimeout
	}
	return traffic.HangTime
}

// sendVisit returns the result of a visit, or nil if its requests are still under way.
func (s *step) sendVisit(op *api.Op, visit *Visit) *api.Sample {
	sample := &api.Sample{Ok: true, Requests: uint64(len(visit.Requests))}
	if s.isObserved() {
		const roundTrips = 3 * time.Second // to the proxies and to the task's node
		probe := &api.Probe{Type: api.ProbeVisit, Timeout: durationpb.New(timeoutOfVisit(op) + roundTrips)}
		key := fmt.Sprintf("%s/%d/%d", s.opKey(op), len(op.Samples), lastSample(op).At.AsTime().UnixNano())
		got := s.world.Prober.Probe(key, ProbeOf{Probe: probe, Service: s.svc.Id, Visit: visit})
		if got == nil {
			return nil
		}
		sample = proto.CloneOf(got)
	}
	sample.At = timestamppb.New(s.now)
	return sample
}

// isExcused reports whether a dependency has been down during an op.
func (s *step) isExcused(op *api.Op) bool {
	_, until := ExcusedUntil(s.view, s.rollout, s.now)
	return until.After(op.BegunAt.AsTime())
}

// patienceFor returns how long after the start of a visit a bad result fails it.
func patienceFor(bad *api.Sample, t *api.Task, declared *api.ServiceSpec) time.Duration {
	if bad.Finding != api.FindingUnproven {
		return errorPatience
	}
	check := cmp.Or(declared.GetTask().GetHealth(), t.Status.GetImageHealth())
	if check == nil || check.Type == api.HealthNone {
		return healthyTimeout
	}
	return startPatience
}

// admittedAt returns when clients were let through to the new version after its visit, or zero without a visit.
func (s *step) admittedAt() time.Time {
	if s.admitted != nil {
		return *s.admitted
	}
	s.admitted = new(time.Time)
	isVisit := func(op *api.Op) bool { return op.Kind == api.OpVisit && op.Text == api.VisitNew && op.EndedAt != nil }
	if i := slices.IndexFunc(s.rollout.Journal, isVisit); i >= 0 && !state.IsGoingBack(s.rollout) {
		*s.admitted = s.rollout.Journal[i].EndedAt.AsTime()
	}
	return *s.admitted
}
