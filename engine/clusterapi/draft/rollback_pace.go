package draft

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/rename"
)

// A rollback's pace says how it replaces tasks:
//   - policy, the default, follows each service's rollback policy, without the strategy of its updates;
//   - now (--now) replaces all tasks at once, also without the strategy;
//   - strategy (--strategy) runs strategies and jobs, as an update does.

// SetPace sets how the draft of a rollback replaces tasks, and warns of what that leaves out. "" is the default.
func (d *Draft) SetPace(v state.View, pace string) error {
	pace = cmp.Or(pace, api.PacePolicy)
	if err := d.checkPace(v, pace); err != nil {
		return err
	}
	d.warnOfRuns(v)
	if lacksPaces(v) {
		return d.doWithoutPace(pace)
	}
	d.Release.Pace = pace
	d.warnOfPace(v)
	return nil
}

func (d *Draft) checkPace(v state.View, pace string) error {
	if pace == api.PacePolicy || pace == api.PaceNow {
		return nil
	}
	if pace != api.PaceStrategy {
		return invalid("unknown pace %q of a rollback: use policy, now or strategy", pace)
	}
	// Only with a strategy do new slots start at the running version. If the rollback adds replicas while their volume
	// is renamed, those would mount the wrong one.
	if err := rename.CheckCounts(v, d.Release.Spec); err != nil {
		return invalid("%v, or leave out --strategy", err)
	}
	if d.dataSwitch != nil {
		return invalid("a strategy runs two versions at once, so it can't take the data back: leave out --strategy")
	}
	return nil
}

func (d *Draft) warnOfPace(v state.View) {
	for _, s := range d.Release.Spec.Services {
		svc := v.Service(spec.ServiceID(d.Release.Stack, s.Name))
		pace := state.PaceOf(d.Release, s.Name)
		switch {
		case svc == nil || pace == "" || svc.Version == spec.Version(s.Task):
			continue // the rollback replaces none of its tasks
		case state.ActiveRun(svc) != nil:
			continue // warnOfRuns has said what happens to it
		case s.Mode == api.ModeJob && !s.Job.GetOnDemand() && v.SkipsJob(d.Release, s.Name):
			continue // the playbook keeps it out of rollbacks
		case pace != api.PaceStrategy:
			d.warnOfSkipped(v, svc.Id, s)
		}
	}
}

// warnOfSkipped names what a service's updates would do besides replacing tasks, and its rollback doesn't.
func (d *Draft) warnOfSkipped(v state.View, id string, s *api.ServiceSpec) {
	file, name, _ := strings.Cut(s.Update.GetStrategy(), ":")
	isStandard := file == "" || file == "@orch//rollout.star" || file == "@orch//traffic.star"
	if !isStandard && d.dataSwitch == nil { // with --data, --strategy is no option
		// It may do more than replace tasks with care, such as switch a database's primary.
		d.warnf("Service %s goes back without its strategy %s. To run it, use "+
			"--strategy.", id, name)
	}
	runAnyway := v.JobsAfterRollback(d.Release, s)
	for _, job := range slices.Concat(s.Update.GetBefore(), s.Update.GetAfter()) {
		// The playbook has decided for these jobs that they run in every rollback, or in none.
		if slices.Contains(runAnyway, job) || v.SkipsJob(d.Release, job) {
			continue
		}
		text := fmt.Sprintf("Service %s goes back without job %s. If you need it, run `orch job run %s`", id, job,
			spec.ServiceID(d.Release.Stack, job))
		if slices.Contains(s.Update.After, job) {
			text += `, or give it on_rollback = "always"`
		}
		d.warn(text + ".")
	}
}

// changesPaceUnderway reports whether the draft is a rollback, and the release in progress has another pace or scope.
// Then it is worth a release even with the same spec, as when an operator repeats a slow rollback with --now.
func (d *Draft) changesPaceUnderway(v state.View) bool {
	r := v.Underway(d.Release.Stack)
	if d.Release.Pace == "" || r == nil {
		return false
	}
	// Origins names the services that are rolled back, and is empty if the whole stack is.
	return r.Pace != d.Release.Pace || !maps.Equal(r.Origins, d.Release.Origins)
}
