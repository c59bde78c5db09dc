package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// A run may outlast the release that changes its job: it finishes on its own version, and the next run has the new one.
// The plan of that release and the control loop both ask FateOfRun, so they agree.

// finishesRuns is the command set since which a run may outlast a release.
const finishesRuns = 14

// RunFateKind says whether a run outlasts a release, or why it doesn't.
type RunFateKind int

// The run continues with RunUnchanged and RunFinishes, and ends with all others.
const (
	RunUnchanged      RunFateKind = iota // the release declares its version
	RunFinishes                          // on its earlier version
	RunReplaced                          // the release has its own use for the job, or replaces its data
	RunOfRemovedJob                      // the release drops the job
	RunStopsOnUpdate                     // the playbook asks for that
	RunNotBegun                          // no node has got a task of it
	RunHoldsUpService                    // RunFate.Service waits for a run of the new version
	RunIsSecondWriter                    // RunFate.Service writes to RunFate.Mount, too
	RunNeedsUpgrade                      // an engine is too old to let it finish
)

// RunFate is what a release means for the run of a job that is in progress.
type RunFate struct {
	Kind    RunFateKind
	Service string     // the id of the service or job that is the reason, if any
	Mount   *api.Mount // of the run, if it is the reason
}

// Continues reports whether the run goes on.
func (f RunFate) Continues() bool { return f.Kind == RunUnchanged || f.Kind == RunFinishes }

// FateOfRun returns what the release next means for the run in progress of a job. next needn't be committed yet.
func (v View) FateOfRun(job *api.Service, next *api.Release) RunFate {
	run := ActiveRun(job)
	declared := spec.Find(next.GetSpec().GetServices(), job.Name)
	if declared == nil {
		return RunFate{Kind: RunOfRemovedJob}
	}
	if declared.Mode == api.ModeJob && spec.Version(declared.Task) == run.Version {
		return RunFate{Kind: RunUnchanged}
	}
	own := v.releaseOfRun(job, run)
	if own == nil || !mayOutlastReleases(run, declared) || TakesDataBack(next) {
		return RunFate{Kind: RunReplaced}
	}
	if declared.Job.StopsOnUpdate {
		return RunFate{Kind: RunStopsOnUpdate}
	}
	// No work is lost, and the release may be the fix for whatever keeps the run from starting.
	if !v.hasBegunRun(job, run) {
		return RunFate{Kind: RunNotBegun}
	}
	// Runs never overlap, so that service would have to wait for the end of this one.
	if waiting := v.findServiceAwaiting(job, next.Spec); waiting != "" {
		return RunFate{Kind: RunHoldsUpService, Service: waiting}
	}
	if writer, mount := findNewWriter(job.Name, own, next.Spec); writer != nil {
		return RunFate{Kind: RunIsSecondWriter, Service: spec.ServiceID(job.Stack, writer.Name), Mount: mount}
	}
	if v.Cluster().GetVersion() < finishesRuns {
		return RunFate{Kind: RunNeedsUpgrade}
	}
	return RunFate{Kind: RunFinishes}
}

// IsFinishingRun reports whether a job has a run in progress that finishes on an earlier version.
func (v View) IsFinishingRun(job *api.Service) bool {
	run := ActiveRun(job)
	if run == nil || run.Version == job.Version || job.Removed {
		return false
	}
	return v.FateOfRun(job, v.Release(job.Stack, job.Release)).Kind == RunFinishes
}

// WithPolicyOfRun returns a service as its tasks have to be planned and counted. That is its row, unless it is a job
// whose run finishes on an earlier version. Such a run keeps the settings that say how often its work is done: fewer
// completions would stop its tasks, and more retries would repeat what may not be repeatable.
func (v View) WithPolicyOfRun(svc *api.Service) *api.Service {
	if !v.IsFinishingRun(svc) {
		return svc
	}
	own := spec.Find(v.releaseOfRun(svc, svc.Run).Spec.Services, svc.Name)
	job := shallowService(svc)
	job.Spec = proto.CloneOf(svc.Spec)
	job.Spec.AtMostOne = own.AtMostOne
	job.Spec.RescheduleAfter = own.RescheduleAfter
	job.Spec.Job.Completions = own.Job.GetCompletions()
	job.Spec.Job.Parallelism = own.Job.GetParallelism()
	job.Spec.Job.Retries = own.Job.GetRetries()
	job.Spec.Job.Timeout = own.Job.GetTimeout()
	return job
}

// mayOutlastReleases reports whether neither a release nor a rollout has started a run, or starts the runs of its job
// as that is declared now.
func mayOutlastReleases(run *api.JobRun, declared *api.ServiceSpec) bool {
	isIndependent := run.Trigger == api.TriggerSchedule || run.Trigger == api.TriggerOperator
	return isIndependent && declared.Mode == api.ModeJob && !isStartedByReleases(declared.Job)
}

// releaseOfRun returns the newest release that declares the version of a run, or nil.
func (v View) releaseOfRun(job *api.Service, run *api.JobRun) *api.Release {
	version := v.Version(job.Id, run.Version)
	if version == nil {
		return nil // the job was a service in between
	}
	if version.Release > 0 {
		return v.Release(job.Stack, version.Release)
	}
	for _, r := range slices.Backward(v.Releases(job.Stack)) { // the version is from before KnowsWriters
		if s := spec.Find(r.Spec.Services, job.Name); s != nil && spec.Version(s.Task) == run.Version {
			return r
		}
	}
	return nil
}

func (v View) hasBegunRun(job *api.Service, run *api.JobRun) bool {
	for t := range v.EachTaskOf(job.Id) {
		if t.Run == run.Number && t.NodeId != "" {
			return true
		}
	}
	return false
}

// findServiceAwaiting returns the id of a service that depends on a job, or whose rollouts run it; or "". next is the
// job's stack.
func (v View) findServiceAwaiting(job *api.Service, next *api.StackSpec) string {
	for _, s := range next.Services {
		if slices.Contains(spec.Needs(s), job.Name) || runsInRollouts(s, job.Name) {
			return spec.ServiceID(job.Stack, s.Name)
		}
	}
	for _, other := range v.Needing(job.Id) {
		if other.Stack != job.Stack && !other.Removed {
			return other.Id
		}
	}
	return ""
}

func runsInRollouts(s *api.ServiceSpec, job string) bool {
	return slices.Contains(s.Update.GetBefore(), job) || slices.Contains(s.Update.GetAfter(), job)
}

// findNewWriter returns a service or job of next that would write to data which a job's run doesn't share, with the
// run's mount of it. own is the release of the run. A writer that is the same in both was declared to work beside it.
func findNewWriter(job string, own *api.Release, next *api.StackSpec) (*api.ServiceSpec, *api.Mount) {
	task := spec.Find(own.Spec.Services, job).GetTask()
	for _, other := range next.Services {
		if other.Name == job || !startsByItself(other, next) {
			continue // the job's own next run waits for this one
		}
		mount := findContestedMount(next, job, task, other)
		if mount == nil {
			continue
		}
		// A release that didn't succeed doesn't say which version of the other service has run.
		before := spec.Find(own.Spec.Services, other.Name)
		isKnown := before != nil && own.Outcome == api.OutcomeSucceeded
		if !isKnown || spec.Version(before.Task) != spec.Version(other.Task) {
			return other, mount
		}
	}
	return nil, nil
}

// startsByItself reports whether a service or job of a stack gets tasks without an operator's command.
func startsByItself(s *api.ServiceSpec, stack *api.StackSpec) bool {
	if !s.Job.GetOnDemand() {
		return true
	}
	return slices.ContainsFunc(stack.Services, func(other *api.ServiceSpec) bool {
		return runsInRollouts(other, s.Name)
	})
}

// findContestedMount returns a mount of a job's task that another service writes to as well, although one of the two
// expects no other writer; or nil.
func findContestedMount(stack *api.StackSpec, job string, task *api.TaskSpec, other *api.ServiceSpec) *api.Mount {
	for _, m := range task.GetMounts() {
		for _, o := range other.Task.GetMounts() {
			if m.ReadOnly || o.ReadOnly || m.Type != o.Type {
				continue
			}
			if !spec.IsExclusive(m) && !spec.IsExclusive(o) {
				continue
			}
			if mayBeSameData(m.Type, spec.SourceOf(stack, job, m), spec.SourceOf(stack, other.Name, o)) {
				return m
			}
		}
	}
	return nil
}

// mayBeSameData compares the sources of two mounts of a type. They may have placeholders for slots and nodes.
func mayBeSameData(mountType, a, b string) bool {
	if spec.MayName(a, b) || spec.MayName(b, a) {
		return true
	}
	if mountType == api.MountBind {
		return spec.Overlap(a, b)
	}
	return spec.IsSameVolume(a, b)
}
