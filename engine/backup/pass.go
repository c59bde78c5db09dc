package backup

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// pass collects the decisions about the subjects of one stack.
type pass struct {
	v       state.View
	now     time.Time
	leap    time.Duration // see Planner.Leap
	toSave  stateChanges
	started map[nodeAndTarget]int // counts the runs that this and other passes over the same view start

	commands          []*api.Command
	wake              time.Time // when to repeat the pass; zero: only after a change
	awaitsStateBackup bool      // see wakeAfterStateBackup
}

type nodeAndTarget struct{ nodeID, target string }

// plan takes the steps that are due for a subject. If a step changes rows that the later ones depend on, those are
// left to the next pass.
func (p *pass) plan(s *subject) {
	if p.redate(s) {
		return
	}
	before := len(p.commands)
	p.endRuns(s)
	if len(p.commands) > before {
		return
	}
	// A run that starts may block the later ones. So captures go first, then queued runs, and removals last.
	p.advanceCaptures(s)
	p.startQueued(s)
	for _, t := range s.tracks {
		p.scheduleBackup(t)
		p.scheduleCheck(t)
		p.scheduleLoad(t)
	}
	p.expireOrphans(s)
	p.scheduleForget(s)
	p.trim(s)
}

func (p *pass) propose(c *api.ChangeBackups) { p.commands = append(p.commands, Command(c)) }

func (p *pass) putRun(run *api.BackupRun) {
	p.propose(&api.ChangeBackups{PutRuns: []*api.BackupRun{run}})
}

// wakeAt has the pass repeated at a time, at the latest. The zero time has no effect.
func (p *pass) wakeAt(at time.Time) { p.wake = span.Earlier(p.wake, at) }

// wakeAfterStateBackup has the pass repeated after the next backup of the cluster's state.
func (p *pass) wakeAfterStateBackup() { p.awaitsStateBackup = true }

func (p *pass) doubtsClock() bool { return p.leap != 0 }

// reachedOrWake reports whether a time has come. If not, it has the pass repeated then.
func (p *pass) reachedOrWake(at time.Time) bool {
	if at.After(p.now) {
		p.wakeAt(at)
		return false
	}
	return true
}

// Command returns the command for a change.
func Command(c *api.ChangeBackups) *api.Command {
	return &api.Command{Kind: &api.Command_ChangeBackups{ChangeBackups: c}}
}
