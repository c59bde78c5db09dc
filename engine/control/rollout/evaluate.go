package rollout

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/volumesnapshot"
)

// An op that waits stays open at the end of the journal, and is evaluated in each Step. Ops that end at once, such as
// "replace", never get here (see begin). Op.Text depends on the kind: it is the name of a signal, or of a job.

// evaluate checks whether the open op has ended, and puts it into out.End then, or into out.Update
// if it only has new results. Otherwise it returns when to evaluate it again; zero: when something
// changes.
func (s *step) evaluate(open *api.Op) (wake time.Time) {
	op := proto.CloneOf(open)
	if s.skips(op) {
		s.endOpenOp(op, true, "skipped by a full promotion")
		return time.Time{}
	}
	switch op.Kind {
	case api.OpBegin:
		if s.awaitsScaling() {
			return time.Time{}
		}
		s.pin(op)
		s.endOpenOp(op, true, "")
	case api.OpSurge:
		// The op is only open because stopping tasks have occupied the slots that it needs, so it tries again.
		s.resizeSurge(op)
		if op.EndedAt != nil {
			s.out.End = op
		}
	case api.OpPause:
		if at := s.endOfDuration(op, op.BegunAt.AsTime()); s.now.Before(at) {
			return at
		}
		s.endOpenOp(op, true, "")
	case api.OpWaitHealthy:
		return s.evaluateWaitHealthy(op)
	case api.OpWaitSignal:
		// Apply ends the op when the signal arrives. Only the timeout is handled here.
		if op.Deadline != nil {
			if at := op.Deadline.AsTime(); s.now.Before(at) {
				return at
			}
			s.endOpenOp(op, false, fmt.Sprintf("no signal %q within %s", op.Text, op.Timeout.AsDuration()))
		}
	case api.OpCheck:
		if sample := s.probe(op, 0); sample != nil {
			op.Samples = []*api.Sample{sample}
			s.endOpenOp(op, sample.Ok, sample.Reason)
		}
	case api.OpAnalyze:
		return s.analyze(op)
	case api.OpWatch:
		return s.watch(op)
	case api.OpRun:
		s.run(op)
	case api.OpSnapshot:
		// abortIfSnapshotFailed has dealt with a failure before.
		if volumesnapshot.Pending(s.view, s.rollout) == nil {
			s.endOpenOp(op, true, "")
		}
	default:
		s.endOpenOp(op, false, fmt.Sprintf("op %q can't be open", op.Kind))
	}
	return time.Time{}
}

// endOpenOp ends the open op with a result. op is a copy of it.
func (s *step) endOpenOp(op *api.Op, ok bool, reason string) {
	s.end(op, ok)
	op.Reason, op.ReasonPhrase = reason, nil
	s.out.End = op
}

// awaitsScaling reports whether reconcile has yet to create or remove slots for the service's count. The first op waits
// for that, because it pins the slots for the strategy.
func (s *step) awaitsScaling() bool {
	if s.svc.Spec.Mode != api.ModeReplicated || s.rollout.Phase != api.PhaseForward {
		return false
	}
	return len(s.slots) != int(state.Replicas(s.svc))
}

// probe returns the result of a probe for one sample of an op, or nil if it is pending.
func (s *step) probe(op *api.Op, sample int) *api.Sample {
	if s.world.Prober == nil {
		return &api.Sample{At: timestamppb.New(s.now), Reason: "this engine can't run probes"}
	}
	// A probe that runs a command gets the serving tasks of the target version, those of surges first.
	request := ProbeOf{Probe: op.Probe, Service: s.svc.Id}
	for _, slot := range slices.Concat(s.surge, s.slots) {
		if t := s.wantedTask(slot.Id, s.target()); state.IsServingReachable(t) {
			request.Tasks = append(request.Tasks, t.Id)
		}
	}
	got := s.world.Prober.Probe(fmt.Sprintf("%s/%d", s.opKey(op), sample), request)
	// The prober caches its sample, so the journal gets a copy, with the time of this Step.
	if got != nil {
		got = &api.Sample{At: timestamppb.New(s.now), Ok: got.Ok, Reason: got.Reason}
	}
	return got
}

// analyze takes count samples, interval apart, and ends early once more than fail_limit have
// failed.
func (s *step) analyze(op *api.Op) time.Time {
	n := len(op.Samples)
	if at := op.BegunAt.AsTime().Add(time.Duration(n) * op.Interval.AsDuration()); s.now.Before(at) {
		return at
	}
	sample := s.probe(op, n)
	if sample == nil {
		return time.Time{} // the probe is running, and its result causes another Step
	}
	op.Samples = append(op.Samples, sample)
	bad := 0
	for _, x := range op.Samples {
		if !x.Ok {
			bad++
		}
	}
	switch {
	case bad > int(op.FailLimit):
		why := fmt.Sprintf("%d of %d samples were bad, the last: %s", bad, len(op.Samples), sample.Reason)
		s.endOpenOp(op, false, why)
	case len(op.Samples) >= int(max(op.Count, 1)):
		s.endOpenOp(op, true, sample.Reason)
	default:
		s.out.Update = op
	}
	return time.Time{}
}

// opKey returns a key that is unique to an op for ever: the id of a rollout is used again if its
// service is removed and declared again.
func (s *step) opKey(op *api.Op) string {
	r := s.rollout
	return fmt.Sprintf("%s/%d/%d/%d", r.Id, r.CreatedAt.AsTime().UnixNano(), r.Generation, op.Seq)
}

// run starts the op's job once no other run of it is in progress, and waits for the run.
func (s *step) run(op *api.Op) {
	job := s.view.Service(spec.ServiceID(s.svc.Stack, op.Text))
	if job == nil || job.Removed || job.Spec.Mode != api.ModeJob {
		s.endOpenOp(op, false, fmt.Sprintf("no job %q in the stack", op.Text))
		return
	}
	// An operator's rollback may skip jobs. The op then counts as successful.
	if rel := s.rollbackRelease(); rel != nil && s.view.SkipsJob(rel, op.Text) {
		s.endOpenOp(op, true, phrase.Text(phrase.SkippedInRollback))
		return
	}
	// The key tells this op's run from the job's other runs, even for a new leader. If no case applies, a run is in
	// progress, and the op stays open.
	key := s.opKey(op)
	switch run := state.DeclaredRun(job); {
	case run.GetKey() == key && run.Outcome == api.OutcomeSucceeded:
		s.endOpenOp(op, true, "")
	case run.GetKey() == key && run.Outcome != "":
		s.endOpenOp(op, false, fmt.Sprintf("job %q failed: %s", op.Text, phrase.Reason(run)))
	case state.ActiveRun(job) == nil:
		next := state.NewRun(job, api.TriggerRollout, timestamppb.New(s.now))
		next.Key = key
		s.out.Run = &api.ServiceChange{Id: job.Id, Run: next}
	}
}
