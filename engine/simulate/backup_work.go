package simulate

import (
	"cmp"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/internal/span"
)

// A run (api.BackupRun) is one backup, check, restore, volume snapshot or removal of old backups. The leader sets its
// Step, the worker reports the result as its Work, and the leader then sets the next step or ends the run. A backup
// that stops its tasks has four steps: copy while they run, stop, last pass, and upload once they may run again.
//
// A volume snapshot has the same steps without the upload. All other runs have the single step "run".

// backupWorker does the runs of a node, as agent/backup does, or the leader's runs. A restart loses its progress.
type backupWorker struct {
	runs map[string]*runProgress // by id of a run
}

// runProgress is what a worker remembers of a run.
type runProgress struct {
	step, previousStep string
	isWorking          bool            // step has begun, and its result hasn't been reported
	begun, ends        time.Time       // of step; ends is zero if it hangs
	result             *api.BackupWork // of step
	content            []Write         // what the volume held when the newest pass began; later writes are missed
}

// backupHost is where a worker runs: on an agent, which has volumes, or on the leader, which has the cluster's state.
type backupHost interface {
	// readInput is called when a step begins.
	readInput(w *World, run *api.BackupRun, p *runProgress) error
	// storeOutput is called when the time of a step is over, unless it has failed.
	storeOutput(w *World, run *api.BackupRun, p *runProgress) error
}

// workOnBackups works on the node's runs, and reports the steps that have ended.
func (a *agent) workOnBackups(w *World) (worked bool, err error) {
	for _, c := range a.backups.advance(w, a, w.State.View().BackupRunsAt(a.nodeID)) {
		if err := w.commit(c); err != nil {
			return true, err
		}
		worked = true
	}
	return worked, nil
}

// advance begins the steps that runs ask for, and returns the commands that report the steps that end now. It forgets
// all other runs.
func (b *backupWorker) advance(w *World, host backupHost, runs []*api.BackupRun) (commands []*api.Command) {
	previous := b.runs
	b.runs = nil
	for _, run := range runs {
		p := cmp.Or(previous[run.Id], &runProgress{})
		putInMap(&b.runs, run.Id, p)
		if run.Worked() {
			continue // the row has the result of its step, and the leader has yet to set the next one
		}
		if run.Step == api.BackupStop {
			continue // the leader stops the tasks
		}
		if run.Step == api.BackupCapture {
			continue // another run backs up the history
		}
		hasBegun := p.isWorking && p.step == run.Step
		if !hasBegun {
			p.beginStep(w, host, run)
		}
		hangs := p.ends.IsZero()
		if !hangs && !w.Now.Before(p.ends) {
			p.endStep(w, host, run)
			run = proto.CloneOf(run)
			run.Work = p.result
			commands = append(commands, backup.Command(&api.ChangeBackups{PutRuns: []*api.BackupRun{run}}))
		}
	}
	return commands
}

// nextStepEnd returns when a step ends next, or zero.
func (b *backupWorker) nextStepEnd() (at time.Time) {
	for _, p := range b.runs {
		if p.isWorking {
			at = span.Earlier(at, p.ends)
		}
	}
	return at
}

// beginStep reads the input of a run's step, and works out how long the step takes.
func (p *runProgress) beginStep(w *World, host backupHost, run *api.BackupRun) {
	size := cmp.Or(w.Data[run.Subject].Size, defaultSize)
	p.previousStep, p.step = p.step, run.Step
	p.isWorking = true
	p.begun = w.Now
	p.result = &api.BackupWork{
		Subject: run.Subject, Run: run.Id, Step: run.Step, Size: size, Files: 1, TakenAt: timestamppb.New(w.Now),
	}
	switch w.targets.faultFor(run) {
	case Hangs:
		p.ends = time.Time{}
	case Stalls:
		p.ends = w.Now.Add(stallTimeout)
		p.result.Error = "the target doesn't answer"
	default: // any other fault only shows at the end of the step
		p.ends = w.Now.Add(scanTime)
		if run.Step != api.BackupLastPass { // the last pass finds next to nothing to copy
			p.ends = p.ends.Add(w.transferTime(size))
		}
		if err := host.readInput(w, run, p); err != nil {
			p.result.Error = err.Error()
		}
	}
}

// endStep applies the effect of a step, and completes its result.
func (p *runProgress) endStep(w *World, host backupHost, run *api.BackupRun) {
	p.isWorking = false
	p.result.Took = durationpb.New(p.ends.Sub(p.begun))
	// A fault that has begun during the step fails it now. For Hangs and Stalls, their name is then the message.
	p.result.Error = cmp.Or(p.result.Error, w.targets.faultFor(run))
	if p.result.Error != "" {
		readsBackup := run.Kind == api.RunVerify || run.Kind == api.RunRestore
		p.result.Unreadable = usesTarget(run) && readsBackup // the backup itself may be intact
		return
	}
	if run.Step == api.BackupCopy {
		return // nothing is stored before the last pass
	}
	if err := host.storeOutput(w, run, p); err != nil {
		p.result.Error = err.Error()
	}
}

// usesTarget reports whether a run's step needs its target. The copy step of a backup stores nothing there, but the
// real agent contacts the target in that step, so a broken one fails the run before any task stops.
func usesTarget(run *api.BackupRun) bool {
	return run.Kind != api.RunSnapshot && run.Step != api.BackupStop && run.Step != api.BackupLastPass
}

// faultFor returns the fault of a run's target, or "" if it has none or the step doesn't need it.
func (t *targets) faultFor(run *api.BackupRun) string {
	if !usesTarget(run) {
		return ""
	}
	return t.faults[run.Target]
}
