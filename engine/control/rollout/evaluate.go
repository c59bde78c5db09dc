package rollout

import (
	"fmt"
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
		s.passOpenOp(op, "skipped by a full promotion")
		return time.Time{}
	}
	switch op.Kind {
	case api.OpBegin:
		if s.awaitsScaling() {
			return time.Time{}
		}
		s.recordSlots(op)
		s.passOpenOp(op, "")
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
		s.passOpenOp(op, "")
	case api.OpWaitHealthy:
		return s.evaluateWaitHealthy(op)
	case api.OpWaitSignal:
		// Apply ends the op when the signal arrives. Only the timeout is handled here.
		if op.Deadline != nil {
			if at := op.Deadline.AsTime(); s.now.Before(at) {
				return at
			}
			s.failOpenOp(op, fmt.Sprintf("no signal %q within %s", op.Text, op.Timeout.AsDuration()))
		}
	case api.OpCheck:
		s.check(op)
	case api.OpAnalyze:
		return s.analyze(op)
	case api.OpWatch:
		return s.watch(op)
	case api.OpVisit:
		return s.visit(op)
	case api.OpRoom:
		s.findRoom(op)
	case api.OpRun:
		s.run(op)
	case api.OpSnapshot:
		// abortIfSnapshotFailed has dealt with a failure before.
		if volumesnapshot.Pending(s.view, s.rollout) == nil {
			s.passOpenOp(op, "")
		}
	default:
		s.failOpenOp(op, fmt.Sprintf("op %q can't be open", op.Kind))
	}
	return time.Time{}
}

// passOpenOp ends the open op, of which op is a copy, as successful. The note may be empty.
func (s *step) passOpenOp(op *api.Op, note string) {
	s.markDone(op)
	op.Reason, op.ReasonPhrase = note, nil
	s.out.End = op
}

// failOpenOp is like passOpenOp for an op that has failed.
func (s *step) failOpenOp(op *api.Op, why string) {
	s.refuse(op, why)
	op.ReasonPhrase = nil
	s.out.End = op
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
		s.failOpenOp(op, fmt.Sprintf("no job %q in the stack", op.Text))
		return
	}
	// An operator's rollback may skip jobs. The op then counts as successful.
	if rel := s.rollbackRelease(); rel != nil && s.view.SkipsJob(rel, op.Text) {
		s.passOpenOp(op, phrase.Text(phrase.SkippedInRollback))
		return
	}
	// The key tells this op's run from the job's other runs, even for a new leader. If no case applies, a run is in
	// progress, and the op stays open.
	key := s.opKey(op)
	switch run := state.DeclaredRun(job); {
	case run.GetKey() == key && run.Outcome == api.OutcomeSucceeded:
		s.passOpenOp(op, "")
	case run.GetKey() == key && run.Outcome != "":
		s.failOpenOp(op, fmt.Sprintf("job %q failed: %s", op.Text, phrase.Reason(run)))
	case state.ActiveRun(job) == nil:
		next := state.NewRun(job, api.TriggerRollout, timestamppb.New(s.now))
		next.Key = key
		s.out.Run = &api.ServiceChange{Id: job.Id, Run: next}
	}
}
