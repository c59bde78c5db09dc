package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/volumesnapshot"
	"orch/internal/span"
)

// healthyWithin bounds each wait for health, from the start of the container, in addition to the
// op's duration and the health check's start period.
const healthyWithin = 5 * time.Minute

// startPeriod returns the start period of the health check of t, which is nil before the task exists.
func (s *step) startPeriod(t *api.Task) time.Duration {
	check := t.GetStatus().GetImageHealth()
	if check == nil {
		check = s.view.Version(s.svc.Id, s.target()).GetTask().GetHealth()
	}
	return check.GetStartPeriod().AsDuration()
}

// evaluate checks whether the open op has ended, and puts it into out.End then, or into out.Update
// if it only has new results. Otherwise it returns when to evaluate it again; zero: when something
// changes.
func (s *step) evaluate(open *api.Op) (wake time.Time) {
	op := proto.CloneOf(open)
	over := func(ok bool, reason string) {
		s.end(op, ok)
		op.Reason, op.ReasonPhrase = reason, nil
		s.out.End = op
	}
	if s.skips(op) {
		over(true, "skipped by a full promotion")
		return time.Time{}
	}
	switch op.Kind {
	case api.OpBegin:
		if s.svc.Spec.Mode == api.ModeReplicated && len(s.slots) != int(state.Replicas(s.svc)) &&
			s.r.Phase == api.PhaseForward {
			return time.Time{} // until reconcile has created or removed slots
		}
		s.pin(op)
		over(true, "")
	case api.OpSurge:
		if s.grow(op); op.EndedAt != nil {
			s.out.End = op
		}
	case api.OpPause:
		if at := s.due(op, op.BegunAt.AsTime()); s.now.Before(at) {
			return at
		}
		over(true, "")
	case api.OpWaitHealthy:
		return s.healthy(op)
	case api.OpWaitSignal:
		if op.Deadline != nil {
			if at := op.Deadline.AsTime(); s.now.Before(at) {
				return at
			}
			over(false, fmt.Sprintf("no signal %q within %s", op.Text, op.Timeout.AsDuration()))
		}
	case api.OpCheck:
		if sample := s.probe(op, 0); sample != nil {
			op.Samples = []*api.Sample{sample}
			over(sample.Ok, sample.Reason)
		}
	case api.OpAnalyze:
		return s.analyze(op, over)
	case api.OpWatch:
		return s.watch(op, over)
	case api.OpRun:
		s.run(op, over)
	case api.OpSnapshot:
		if volumesnapshot.Pending(s.view, s.r) == nil {
			over(true, "")
		}
	default:
		over(false, fmt.Sprintf("op %q can't be open", op.Kind))
	}
	return time.Time{}
}

// probe returns the result of a probe for one sample of an op, or nil if it is pending.
func (s *step) probe(op *api.Op, sample int) *api.Sample {
	if s.world.Prober == nil {
		return &api.Sample{At: timestamppb.New(s.now), Reason: "this engine can't run probes"}
	}
	ask := ProbeOf{Probe: op.Probe, Service: s.svc.Id}
	for _, slot := range slices.Concat(s.surge, s.slots) {
		if t := s.task(slot.Id, s.target()); ready(t) {
			ask.Tasks = append(ask.Tasks, t.Id)
		}
	}
	got := s.world.Prober.Probe(fmt.Sprintf("%s/%d", s.key(op), sample), ask)
	if got != nil {
		got = &api.Sample{At: timestamppb.New(s.now), Ok: got.Ok, Reason: got.Reason}
	}
	return got
}

// analyze takes count samples, interval apart, and ends early once more than fail_limit have
// failed.
func (s *step) analyze(op *api.Op, over func(bool, string)) time.Time {
	n := len(op.Samples)
	if at := op.BegunAt.AsTime().Add(time.Duration(n) * op.Interval.AsDuration()); s.now.Before(at) {
		return at
	}
	sample := s.probe(op, n)
	if sample == nil {
		return time.Time{}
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
		over(false, fmt.Sprintf("%d of %d samples were bad, the last: %s", bad, len(op.Samples), sample.Reason))
	case len(op.Samples) >= int(max(op.Count, 1)):
		over(true, sample.Reason)
	default:
		s.out.Update = op
	}
	return time.Time{}
}

// key returns a key that is unique to an op for ever: the id of a rollout is used again if its
// service is removed and declared again.
func (s *step) key(op *api.Op) string {
	return fmt.Sprintf("%s/%d/%d/%d", s.r.Id, s.r.CreatedAt.AsTime().UnixNano(), s.r.Generation, op.Seq)
}

// run starts the op's job once no other run of it is in progress, and waits for the run.
func (s *step) run(op *api.Op, over func(bool, string)) {
	job := s.view.Service(spec.ServiceID(s.svc.Stack, op.Text))
	if job == nil || job.Removed || job.Spec.Mode != api.ModeJob {
		over(false, fmt.Sprintf("no job %q in the stack", op.Text))
		return
	}
	if rel := s.rollbackRelease(); rel != nil && s.view.SkipsJob(rel, op.Text) {
		over(true, phrase.Text(phrase.SkippedInRollback))
		return
	}
	key := s.key(op)
	switch run := state.DeclaredRun(job); {
	case run.GetKey() == key && run.Outcome == api.OutcomeSucceeded:
		over(true, "")
	case run.GetKey() == key && run.Outcome != "":
		over(false, fmt.Sprintf("job %q failed: %s", op.Text, phrase.Reason(run)))
	case state.ActiveRun(job) == nil:
		next := state.NewRun(job, api.TriggerRollout, timestamppb.New(s.now))
		next.Key = key
		s.out.Run = &api.ServiceChange{Id: job.Id, Run: next}
	}
}

// healthy ends a wait once each of its slots has served the target version for the op's duration,
// or too many of them have failed or timed out.
func (s *step) healthy(op *api.Op) (wake time.Time) {
	soon := func(at time.Time) {
		wake = span.Earlier(wake, at)
	}
	failed, waiting := s.examine(op, soon)
	if len(waiting) == 0 { // only then, as it reads all slots
		s.addCrashLoops(failed)
	}
	switch {
	case len(waiting) == 0 && len(failed) == 0:
		s.end(op, true)
	case len(failed) > 0 && (len(waiting) == 0 || len(failed) > int(op.MaxFailed)):
		s.failedOp(op, failed)
	default:
		return wake
	}
	s.out.End = op
	return time.Time{}
}

// examine returns why slots of a wait have failed, and why others aren't healthy yet, by slot; ""
// for one that only has to stay ready for longer. It calls soon with the times at which that may change by itself.
func (s *step) examine(op *api.Op, soon func(time.Time)) (failed, waiting map[string]string) {
	failed, waiting = map[string]string{}, map[string]string{}
	begun, waitsSince := s.began(op), s.waitsSince(op)
	for _, id := range op.Slots {
		slot := s.view.Slot(id)
		if slot == nil || slot.Removed {
			continue // the service was scaled down, or another slot has replaced it
		}
		if s.svc.Spec.Autoscale != nil && state.Declared(slot) && s.view.IsExcess(s.svc, s.view.TasksIn(id)) {
			continue
		}
		if why := s.failure(slot, begun); why != "" {
			failed[id] = why
			continue
		}
		t := s.task(id, s.target())
		if t == nil && s.through(id) {
			continue
		}
		if s.isStranded(id, t) {
			if s.isDataOutOfReach() {
				waiting[id] = "isn't ready" + s.because(state.Latest(s.view.TasksIn(id)))
			}
			continue
		}
		if ready(t) {
			if at := s.due(op, state.ReadySince(t, s.now)); s.now.Before(at) {
				waiting[id] = ""
				soon(at)
			}
			continue
		}
		waiting[id] = "isn't ready" + s.because(t)
		if since := t.GetStatus().GetHostFaultSince(); since != nil {
			if at := since.AsTime().Add(patienceWith(t)); s.now.Before(at) {
				soon(at)
			} else if !s.fitsElsewhere(t) {
				failed[id] = "can't be started on any node" + s.because(t)
				delete(waiting, id)
			}
			continue
		}
		from := waitsSince
		switch st := t.GetStatus(); {
		case s.r.Plain && phrase.IsAboutDependency(t.GetWait().GetReasonPhrase()):
			continue // that is no reason to return to the bad version; the rollout's deadline applies
		case s.r.Plain && st.GetState() == api.TaskState_TASK_STATE_ASSIGNED && st.StateSince.AsTime().After(from):
			from = st.StateSince.AsTime() // it may have waited for a dependency until then
		case st.GetState() == api.TaskState_TASK_STATE_PREPARING && st.PreparedAt == nil:
			continue // its image is being pulled, which doesn't count against the timeout
		case st.GetStartedAt() == nil && st.GetPreparedAt() != nil && st.PreparedAt.AsTime().After(from):
			from = st.PreparedAt.AsTime()
		case st.GetStartedAt() != nil && st.StartedAt.AsTime().After(from):
			from = st.StartedAt.AsTime()
		}
		if at := s.limit(op, t, from); s.now.Before(at) {
			soon(at)
		} else {
			failed[id] = "wasn't ready in time" + s.because(t)
			if s.r.To.GetComposeProject() != "" && state.IsUnready(t) {
				failed[id] += UnlikeCompose
			}
			delete(waiting, id)
		}
	}
	return failed, waiting
}

// UnlikeCompose follows the reason why a task from a Compose file runs, but doesn't become ready.
const UnlikeCompose = " (unlike Compose, orch needs the health check to pass before it completes a release or serves " +
	"a route: fix the check, or set healthcheck: {disable: true})"

func (s *step) failedOp(op *api.Op, failed map[string]string) {
	s.end(op, len(failed) <= int(op.MaxFailed))
	op.Failed = slices.AppendSeq(op.Failed, maps.Keys(failed))
	slices.Sort(op.Failed)
	op.Reason, op.FailedTask = describe(failed), s.failedTask(op.Failed[0])
}

// failedTask returns the id of the rollout's last task in a slot that has ended, or else of the one that still runs.
// Tasks that never started don't count, as they have no log.
func (s *step) failedTask(slot string) string {
	started := slices.DeleteFunc(slices.Clone(s.view.TasksIn(slot)), func(t *api.Task) bool {
		return t.Version != s.target() || t.RolloutId != s.mark() || t.Status.GetStartedAt() == nil
	})
	newest := state.Latest(started)
	return cmp.Or(state.Latest(slices.DeleteFunc(started, state.Live)), newest).GetId()
}

func describe(failed map[string]string) string {
	var all []string
	for slot, why := range failed {
		all = append(all, Short(slot)+" "+why)
	}
	slices.Sort(all)
	if n := len(all); n > 3 {
		all = append(all[:3], fmt.Sprintf("and %d more", n-3))
	}
	return strings.Join(all, "; ")
}

// began returns since when failures of an op's slots count: when they were last replaced.
func (s *step) began(op *api.Op) time.Time {
	if IsConfirmation(op) { // it covers the tasks that haven't run for its duration yet
		return op.BegunAt.AsTime().Add(-op.Duration.AsDuration())
	}
	for i := len(s.r.Journal) - 1; i >= 0; i-- {
		if j := s.r.Journal[i]; (j.Kind == api.OpReplace || j.Kind == api.OpSurge) && j.Seq < op.Seq {
			return j.BegunAt.AsTime()
		}
	}
	return op.BegunAt.AsTime()
}

// failure returns how a task that this rollout created in the slot has failed since then, or "". A
// lost node isn't the version's failure.
func (s *step) failure(slot *api.Slot, since time.Time) string {
	for _, t := range s.view.TasksIn(slot.Id) {
		isOurs := t.RolloutId == s.mark() || s.r.Plain && !s.mine(slot) // as in a slot of a rollback that it overtook
		if t.Version != s.target() || !isOurs || t.CreatedAt.AsTime().Before(since) {
			continue
		}
		switch t.Status.GetState() {
		case api.TaskState_TASK_STATE_COMPLETE:
			if !s.mayComplete() {
				return "ended by itself: " + cmp.Or(t.Status.Message, "exited with code 0")
			}
			// A server that quits at once must not take the place of one that works.
			isKept := func(old *api.Task) bool { return old.Version != t.Version && state.Wanted(old) }
			if slices.ContainsFunc(s.view.TasksIn(slot.Id), isKept) {
				return "exited with code 0, but the task that it replaces still runs; if it is meant to exit, " +
					"update it stop-first"
			}
		case api.TaskState_TASK_STATE_FAILED:
			return "failed: " + howFailed(t)
		}
	}
	return ""
}

// mayComplete reports whether tasks are expected to end with exit code 0.
func (s *step) mayComplete() bool {
	c := s.svc.Spec.Restart.GetCondition()
	return c == "on-failure" || c == "none"
}

// through reports whether the slot's newest task has completed, as expected.
func (s *step) through(slot string) bool {
	newest := state.Latest(s.view.TasksIn(slot))
	return s.mayComplete() && newest.GetVersion() == s.target() &&
		newest.GetStatus().GetState() == api.TaskState_TASK_STATE_COMPLETE
}

func (s *step) because(t *api.Task) string {
	switch t = phrase.Worded(t); {
	case t == nil:
		return ": its new task hasn't been created yet"
	case t.Wait != nil:
		return ": " + t.Wait.Reason
	case t.Hold && t.HoldWhy != "":
		return ": it starts once the task before it has stopped, since " + t.HoldWhy
	case t.Hold && t.Status.GetPreparedAt() != nil:
		for _, old := range s.view.TasksIn(t.SlotId) {
			if state.Wanted(old) && old.Wait != nil {
				return ": the task before it keeps running: " + phrase.Reason(old.Wait)
			}
		}
		return ": it starts once the task before it has stopped"
	case t.Status.GetMessage() != "":
		return ": " + t.Status.Message
	}
	switch t.Status.GetState() {
	case api.TaskState_TASK_STATE_ASSIGNED:
		return ": its node hasn't accepted it yet"
	case api.TaskState_TASK_STATE_PREPARING:
		return ": it is still being prepared"
	case api.TaskState_TASK_STATE_STARTING:
		return ": it is still starting"
	}
	return ""
}
