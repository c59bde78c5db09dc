package draft

import (
	"fmt"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// warnOfRuns says what the draft does to each run in progress of the jobs that it changes.
func (d *Draft) warnOfRuns(v state.View) {
	if v.Stack(d.Release.Stack).GetStopped() {
		return // its runs have no tasks
	}
	for _, job := range v.ServicesOf(d.Release.Stack) {
		if state.ActiveRun(job) == nil || job.Removed {
			continue
		}
		switch fate := v.FateOfRun(job, d.Release); {
		case !fate.Continues():
			d.warn(d.stoppedRunText(job, fate))
		case fate.Kind == state.RunFinishes && d.changesVersionOf(job): // otherwise an earlier release has said so
			d.warn(finishingRunText(job))
		}
	}
}

func (d *Draft) changesVersionOf(job *api.Service) bool {
	return spec.Version(serviceIn(d.Release, job.Name).Task) != job.Version
}

func finishingRunText(job *api.Service) string {
	limit := ""
	if job.Run.Deadline != nil {
		limit = ", within its timeout"
	}
	return fmt.Sprintf("Job %s is running. Run %d finishes on its old version%s, and the next run has the new one. "+
		"To end it now, run `orch job cancel %[1]s`.", job.Id, job.Run.Number, limit)
}

func (d *Draft) stoppedRunText(job *api.Service, fate state.RunFate) string {
	change := "release"
	if d.isRollback {
		change = "rollback"
	}
	stops := fmt.Sprintf("Job %s is running, and the %s stops it", job.Id, change)
	repeat := fmt.Sprintf("To repeat run %d afterward, run `orch job run %s`.", job.Run.Number, job.Id)
	if len(job.Run.Command) > 0 {
		repeat = fmt.Sprintf("Run %d isn't repeated.", job.Run.Number) // that advice would run the declared command
	}
	switch fate.Kind {
	case state.RunOfRemovedJob:
		return fmt.Sprintf("%s, because it removes the job.", stops)
	case state.RunStopsOnUpdate:
		return fmt.Sprintf(`%s, because it has on_update = "stop". %s`, stops, repeat)
	case state.RunNotBegun:
		return fmt.Sprintf("Job %s is waiting to start, and the %s ends that run. %s", job.Id, change, repeat)
	case state.RunHoldsUpService:
		return fmt.Sprintf("%s, because %s needs its new version.", stops, fate.Service)
	case state.RunIsSecondWriter:
		return fmt.Sprintf("%s, because it would be a second writer to %s beside the new version of %s. %s",
			stops, d.dataText(fate.Mount), fate.Service, repeat)
	case state.RunNeedsUpgrade:
		return fmt.Sprintf("%s, because not all engines are upgraded. %s", stops, repeat)
	default:
		return stops + "."
	}
}

func (d *Draft) dataText(m *api.Mount) string {
	if m.Type == api.MountBind {
		return "folder " + spec.Shown(m.Source)
	}
	return fmt.Sprintf("volume %q", spec.Shown(d.volumeNames.Declared(m.Source)))
}
