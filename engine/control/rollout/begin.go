package rollout

import (
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec/hours"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// begin appends op to the journal, with the change that it makes. Ops that don't wait end at once.
func (s *step) begin(op *api.Op) {
	op = proto.CloneOf(op)
	op.Seq = s.out.Seq
	op.BegunAt = timestamppb.New(s.now)
	if _, err := hours.Parse(op.During); op.During != "" && err != nil {
		s.refuse(op, err.Error())
		s.out.Begin = op
		return
	}
	if needsTrialSet(op) && s.view.Cluster().GetVersion() < state.TrialSet {
		s.stopForOperator(phrase.UnknownOp(op.Kind))
		return
	}
	switch op.Kind {
	case api.OpRun, api.OpCheck, api.OpSnapshot, api.OpVisit, api.OpRoom:
		// These change nothing when they begin: evaluate carries them out.
	case api.OpBegin:
		// If an operator resumes a rollback that has failed, it begins again. Its reason then shrinks from "the
		// rollback failed, and was started because web.1 crashed" to "web.1 crashed". Other reasons stay.
		if cause := s.rollbackCause(); !phrase.Same(cause, phrase.ReasonOf(s.rollout)) {
			s.out.ReasonPhrase = cause
		}
	case api.OpReplace:
		s.replace(op)
	case api.OpSurge:
		s.resizeSurge(op)
	case api.OpAdopt:
		s.adopt(op)
	case api.OpDrop:
		s.drop(op)
	case api.OpHolders:
		s.findHolders(op)
	case api.OpWaitHealthy:
		s.beginWaitHealthy(op)
	case api.OpPause, api.OpWatch:
		op.Deadline = timestamppb.New(s.endOfDuration(op, s.now))
	case api.OpAnalyze:
		intervals := max(op.Count, 1) - 1 // the first sample is taken at once
		op.Deadline = timestamppb.New(s.now.Add(time.Duration(intervals) * op.Interval.AsDuration()))
	case api.OpWaitSignal:
		if op.Timeout != nil {
			op.Deadline = timestamppb.New(s.now.Add(op.Timeout.AsDuration()))
		}
	// These take effect by being in the journal, from which events and the split of the traffic are derived.
	case api.OpEvent, api.OpTraffic:
		s.markDone(op)
	case api.OpSucceed:
		s.markDone(op)
		s.updateAbsentSlots()
		s.out.Outcome = api.OutcomeSucceeded
		if s.rollout.Phase == api.PhaseRollback {
			s.out.Outcome = api.OutcomeRolledBack
		}
	case api.OpFail:
		s.markDone(op) // the op itself succeeds, by failing the rollout
		s.fail(op)
	default:
		s.stopForOperator(phrase.UnknownOp(op.Kind))
		return
	}
	s.out.Begin = op
}

// needsTrialSet reports whether older engines would misread an op.
func needsTrialSet(op *api.Op) bool {
	switch op.Kind {
	case api.OpVisit, api.OpRoom:
		return true
	case api.OpTraffic:
		return op.Text == api.Trial || op.Count == api.EvenShare
	default:
		return op.Kind == api.OpWaitHealthy && state.IsWatch(op)
	}
}

// markDone ends an op that was carried out.
func (s *step) markDone(op *api.Op) { op.Ok, op.EndedAt = true, timestamppb.New(s.now) }

// refuse ends an op that can't be carried out.
func (s *step) refuse(op *api.Op, why string) {
	op.Ok, op.EndedAt = false, timestamppb.New(s.now)
	op.Reason = why
}
