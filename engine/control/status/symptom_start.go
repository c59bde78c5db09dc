package status

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// The start of a problem that isn't a note is shown as the time since which the service has been failing its clients.
// A symptom may be older than that.

// earliestStart returns when the first of some symptoms began, or nil if their agents are too old to say.
func earliestStart(all []*api.Symptom) (earliest *timestamppb.Timestamp) {
	for _, symptom := range all {
		if symptom.Since == nil {
			continue
		}
		if earliest == nil || symptom.Since.AsTime().Before(earliest.AsTime()) {
			earliest = symptom.Since
		}
	}
	return earliest
}

// failingSince returns when the requests of some symptoms began to fail, or nil if that is unknown. A node keeps such a
// symptom until a request succeeds. So it may date from an earlier outage, after which the tasks became ready.
func (s *summary) failingSince(failing []*api.Symptom) *timestamppb.Timestamp {
	reported := earliestStart(failing)
	if reported == nil {
		return nil
	}
	var firstReady time.Time
	for _, t := range s.view.TasksOf(s.svc.Id) {
		if !state.Serving(t) || !isFailing(t, failing) {
			continue
		}
		readySince := t.Status.ReadySince.AsTime()
		if firstReady.IsZero() || readySince.Before(firstReady) {
			firstReady = readySince
		}
	}
	return timestamppb.New(span.Later(reported.AsTime(), firstReady))
}

// markAsOutage records that a problem explains why requests have been failing since a time, which may be nil. A note
// gets that start, because a process may have been killed minutes before any client failed.
func markAsOutage(problem *api.ServiceProblem, failingSince *timestamppb.Timestamp) {
	if problem.Note && failingSince.AsTime().After(problem.Since.AsTime()) {
		problem.Since = failingSince
	}
	problem.Note = false
}
