package state

import (
	"slices"

	"orch/engine/api"
)

// These copies share what the fields of a row point to, so they are cheaper than proto.Clone. To change a list, a map
// or a message in such a copy, replace it.
//
// A new field of these messages has to be added here, or Apply would drop it. TestShallowCopies checks that.

// shallowTask copies a task's own fields; what they point to is shared and must be replaced, not
// changed.
func shallowTask(t *api.Task) *api.Task {
	return &api.Task{
		Id: t.Id, ServiceId: t.ServiceId, SlotId: t.SlotId, Attempt: t.Attempt, Version: t.Version, NodeId: t.NodeId,
		Desired: t.Desired, Wait: t.Wait, Status: t.Status, CreatedAt: t.CreatedAt, NotBefore: t.NotBefore,
		Failures: t.Failures, RolloutId: t.RolloutId, StopReason: t.StopReason, Run: t.Run, StopSince: t.StopSince,
		Move: t.Move, Hold: t.Hold, Epoch: t.Epoch, Drained: t.Drained, Addresses: t.Addresses,
		Unreachable: t.Unreachable, HoldWhy: t.HoldWhy, Note: t.Note, FailingSince: t.FailingSince,
		Revision: t.Revision, StopReasonPhrase: t.StopReasonPhrase, MovePhrase: t.MovePhrase,
		HoldWhyPhrase: t.HoldWhyPhrase, NotePhrase: t.NotePhrase, Generations: t.Generations, Console: t.Console,
		Operation: t.Operation, MoveAttempt: t.MoveAttempt, Retried: t.Retried, Cut: t.Cut, Deadline: t.Deadline,
		RoleSince: t.RoleSince, AwaitedPorts: t.AwaitedPorts,
	}
}

// shallowRollout copies a rollout's own fields and the list of its ops; the ops are shared and must
// be replaced, not changed.
func shallowRollout(r *api.Rollout) *api.Rollout {
	return &api.Rollout{
		Id: r.Id, ServiceId: r.ServiceId, Release: r.Release, FromVersion: r.FromVersion,
		ToVersion: r.ToVersion, Policy: r.Policy, Outcome: r.Outcome, Reason: r.Reason, CreatedAt: r.CreatedAt,
		EndedAt: r.EndedAt, Journal: append(make([]*api.Op, 0, len(r.Journal)+1), r.Journal...), Phase: r.Phase,
		Deadline: r.Deadline, Generation: r.Generation, FailedTasks: r.FailedTasks, From: r.From, To: r.To,
		BundleHash: r.BundleHash, ApiVersion: r.ApiVersion, ParamsJson: r.ParamsJson, ReasonPhrase: r.ReasonPhrase,
		Plain: r.Plain, Hurried: r.Hurried, HasRun: r.HasRun, Kept: r.Kept, FromRelease: r.FromRelease,
	}
}

// shallowRelease copies a release's own fields and its list of steps.
func shallowRelease(r *api.Release) *api.Release {
	return &api.Release{
		Stack: r.Stack, Number: r.Number, BundleHash: r.BundleHash, ParamsJson: r.ParamsJson, Spec: r.Spec,
		Cause: r.Cause, By: r.By, CreatedAt: r.CreatedAt, Phase: r.Phase, Outcome: r.Outcome, Reason: r.Reason,
		EndedAt: r.EndedAt, Steps: slices.Clone(r.Steps), Repeats: r.Repeats, Origins: r.Origins,
		CausePhrase: r.CausePhrase, ReasonPhrase: r.ReasonPhrase, ConfinedTo: r.ConfinedTo,
		Source: r.Source, Pace: r.Pace, Regressions: r.Regressions, Checkout: r.Checkout, Refresh: r.Refresh,
		StartsStack: r.StartsStack, Snapshots: r.Snapshots, DropsFiles: r.DropsFiles,
	}
}

// shallowService copies a service's own fields; specs are shared, as nobody changes them.
func shallowService(s *api.Service) *api.Service {
	return &api.Service{
		Id: s.Id, Stack: s.Stack, Name: s.Name, Spec: s.Spec, Version: s.Version,
		Release: s.Release, StableSpec: s.StableSpec, StableVersion: s.StableVersion,
		RolloutId: s.RolloutId, Removed: s.Removed, CreatedAt: s.CreatedAt, UpdatedAt: s.UpdatedAt,
		Run: s.Run, StableRelease: s.StableRelease, Addresses: s.Addresses, DeclaredRun: s.DeclaredRun,
		EndedRuns: s.EndedRuns, Alerts: s.Alerts, ScheduleChangedAt: s.ScheduleChangedAt, Scale: s.Scale,
		Tolerated: s.Tolerated, NamedSince: s.NamedSince, Roles: s.Roles, Failing: s.Failing,
	}
}
