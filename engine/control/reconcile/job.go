package reconcile

import (
	"slices"
	"strconv"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// job runs the completions of a job: once for each version, on its schedule, or when a rollout or an operator asks.
func (s *service) job() {
	run := state.ActiveRun(s.svc)
	if run != nil && s.replaced() {
		s.endRun(run, api.OutcomeCancelled, phrase.ReplacedByNextRun)
		run = nil
	}
	if run != nil && s.jobRewinds() { // otherwise its next attempt would change the data again
		s.endRun(run, api.OutcomeCancelled, phrase.DataGoesBack)
		run = nil
	}
	if run.GetTrigger() == api.TriggerSchedule && s.view.IsRehearsal() { // it was in progress during the backup
		s.endRun(run, api.OutcomeCancelled, phrase.Rehearsal)
		run = nil
	}
	if run == nil {
		if run = s.due(); run == nil {
			for _, id := range s.slotIDs {
				s.stopTasks(id, phrase.RunEnded, state.Live)
			}
			return
		}
		s.Changes.Services = append(s.Changes.Services, &api.ServiceChange{Id: s.svc.Id, Run: run})
		if run.Outcome != "" {
			s.wakeAt(s.now)
			return
		}
	}
	if run.Version != s.svc.Version {
		s.endRun(run, api.OutcomeFailed, phrase.NewerVersion)
		return
	}
	if d := run.Deadline; d != nil {
		if !s.now.Before(d.AsTime()) {
			s.endRun(run, api.OutcomeFailed, s.whyTimedOut(run))
			return
		}
		s.wakeAt(d.AsTime())
	}
	s.run = run
	s.completions(run)
	for _, id := range s.slotIDs {
		if !s.completion(id) { // completions decreased, or the service wasn't a job before
			s.vacate(s.slot[id])
		}
	}
}

// whyTimedOut returns the reason of a run whose deadline has passed. The timeout includes waits, so the reason names a
// task that is still waiting, or that has waited for a tenth of the timeout or more.
func (s *service) whyTimedOut(run *api.JobRun) *api.Phrase {
	timeout := s.svc.Spec.Job.Timeout.AsDuration()
	why := phrase.TimedOut(timeout)
	if lost := s.withCause(why); lost != why {
		return lost
	}
	for _, t := range s.Tasks {
		if t.Run != run.Number || !state.Live(t) {
			continue
		}
		created, started := t.CreatedAt.AsTime(), t.Status.GetStartedAt()
		if t.NodeId == "" && t.Wait != nil {
			return phrase.Because(why, phrase.StillWaiting(t.Id, phrase.ReasonOf(t.Wait)))
		}
		waited := started.AsTime().Sub(created).Truncate(time.Second)
		if started == nil || waited <= 0 || waited < timeout/10 {
			continue
		}
		late := phrase.WaitedToStart(t.Id, waited)
		if n := s.node(t.NodeId); n.GetStatus() == api.NodeUp && n.StatusSince.AsTime().After(created) &&
			!n.StatusSince.AsTime().After(started.AsTime()) {
			late = phrase.Because(late, phrase.NodeWasNotUp(n.Name))
		}
		return phrase.Because(why, late)
	}
	return why
}

// completion reports whether a slot is one of the job's completions.
func (s *service) completion(id string) bool {
	n, err := strconv.Atoi(s.slot[id].Key)
	return err == nil && n >= 1 && n <= int(max(s.svc.Spec.Job.GetCompletions(), 1))
}

func (s *service) completions(run *api.JobRun) {
	policy := s.svc.Spec.Job
	want, done, under := int(max(policy.GetCompletions(), 1)), 0, 0
	most := int(max(policy.GetParallelism(), 1))
	var open []*api.Slot
	keys := make([]string, want)
	for i := range keys {
		keys[i] = strconv.Itoa(i + 1)
	}
	s.anchored(keys)
	for _, key := range keys {
		id := state.SlotID(s.svc.Id, key)
		slot := s.slot[id]
		if slot == nil || slot.Run != run.Number || slot.Version != run.Version {
			slot = &api.Slot{
				Id: id, ServiceId: s.svc.Id, Key: key, Version: run.Version,
				Run: run.Number, Attempts: slot.GetAttempts(),
			}
			s.Changes.PutSlots = append(s.Changes.PutSlots, slot)
		}
		ofOtherRun := func(t *api.Task) bool { return state.Live(t) && t.Run != run.Number }
		s.stopTasks(id, phrase.NewerRun, ofOtherRun)
		s.stopMismatched(id)
		complete, running, failed := s.attempts(id, run.Number)
		switch {
		case slices.ContainsFunc(s.tasks[id], ofOtherRun):
			// Never two tasks of one slot: the stopping one has to end first.
		case complete:
			done++
		case len(running) > 0:
			under++
			s.watch(slot, running)
		case len(failed) > int(policy.GetRetries()):
			count := phrase.AttemptFailed
			if len(failed) > 1 {
				count = phrase.AttemptsFailed(len(failed))
			}
			why := afterFailure(last(failed), count)
			if last(failed).Status.State == api.TaskState_TASK_STATE_LOST {
				why = phrase.LostWithNode(last(failed).Id)
			} else if hasLeftTooLate(last(failed)) {
				why = phrase.StoppedTooLate(last(failed).Id)
			}
			s.endRun(run, api.OutcomeFailed, why)
			return
		default:
			open = append(open, slot)
		}
	}
	if done == want {
		s.endRun(run, api.OutcomeSucceeded, nil)
		return
	}
	for _, slot := range open {
		if under == most {
			return
		}
		under++
		s.attempt(slot)
	}
}

// attempts returns the state of a slot in one run: whether it has completed, and its running and
// failed tasks, oldest first.
func (s *service) attempts(slot string, run uint64) (complete bool, running, failed []*api.Task) {
	for _, t := range s.tasks[slot] {
		switch {
		case t.Run != run:
		case state.Live(t):
			running = append(running, t)
		case t.Status.GetState() == api.TaskState_TASK_STATE_COMPLETE:
			complete = true
		case t.Status.GetState() == api.TaskState_TASK_STATE_FAILED:
			failed = append(failed, t)
		case spec.AtMostOne(s.svc.Spec) && (t.Status.GetState() == api.TaskState_TASK_STATE_LOST || hasLeftTooLate(t)):
			failed = append(failed, t) // it may have done any part of its work
		}
	}
	return complete, running, failed
}

// stopTasks stops some of a slot's tasks.
func (s *service) stopTasks(slot string, why *api.Phrase, which func(*api.Task) bool) {
	for _, t := range s.tasks[slot] {
		if which(t) {
			s.stop(t, why)
			s.lose(t)
		}
	}
}

func (s *service) endRun(run *api.JobRun, outcome string, reason *api.Phrase) {
	run = state.EndRun(s.view, s.svc.Id, run, outcome, reason, stamp(s.now))
	run.Skipped = s.skipped(run)
	s.Changes.Services = append(s.Changes.Services, &api.ServiceChange{Id: s.svc.Id, Run: run})
	s.wakeAt(s.now)
}
