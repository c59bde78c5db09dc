package refresh

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/image/tags"
	"orch/engine/state"
	"orch/internal/span"
)

const (
	// maxTurn is how long the backups or the release of one stack keep the other stacks waiting.
	maxTurn = time.Hour
	// recheckAfter is when to look again at a stack that is due, but has a problem. Its health depends on its tasks and
	// on the time, and watching those would wake the loop in every cluster.
	recheckAfter = time.Minute
	// idleRecheckAfter is when to look again at a tag that can't be updated. Windows in different time zones, for
	// example, may begin to overlap without any change of the state.
	idleRecheckAfter = 24 * time.Hour
)

// Step is what the leader has to do for one stack: either request backups, or make a release.
type Step struct {
	Stack   string
	Base    uint64       // the stack's newest release
	Backups *api.Command // nil: the backups are there, or none is needed
	Images  []string     // to install, as TAG@DIGEST
	Record  *api.Refresh // for the release
}

// Next returns the step that is due, or else nil and when to look again even if nothing changes; zero: never.
func Next(v state.View, now time.Time, refused Refusals) (step *Step, wake time.Time) {
	if clusterObstacle(v) != nil || len(v.Tags()) == 0 {
		return nil, time.Time{}
	}
	if end := endOfTurn(v, now); !end.IsZero() {
		return nil, end
	}
	p := newPass(v, now)
	for _, due := range p.dueStacks() {
		if retryAt := refused.retryAt(due.stack); retryAt.After(now) {
			p.wakeAt(retryAt)
		} else if step := p.stepOf(due); step != nil {
			return step, time.Time{}
		}
	}
	return nil, p.wake
}

// endOfTurn returns until when a refresh that is in progress keeps other stacks waiting at most, or zero if none does.
func endOfTurn(v state.View, now time.Time) (end time.Time) {
	hold := func(since time.Time) {
		// A start that a wrong clock has dated far in the future must not hold the others until then.
		if now.Sub(since).Abs() < maxTurn {
			end = span.Later(end, since.Add(maxTurn))
		}
	}
	for _, r := range v.OpenReleases() {
		if isAutomatic(r) {
			hold(r.CreatedAt.AsTime())
		}
	}
	for _, run := range v.OpenBackupRuns() {
		if run.By == By {
			hold(run.CreatedAt.AsTime())
		}
	}
	return end
}

// isBackingUp reports whether the backups for a refresh of a stack are queued or in progress.
func isBackingUp(v state.View, stack string) bool {
	return slices.ContainsFunc(v.OpenBackupRuns(), func(run *api.BackupRun) bool {
		return run.By == By && api.StackOfSubject(run.Subject) == stack
	})
}

// pass is one look at the cluster, for Next or for outlooks.
type pass struct {
	v    state.View
	now  time.Time
	harm tags.Harm
	wake time.Time // only for Next
}

func newPass(v state.View, now time.Time) *pass {
	return &pass{v: v, now: now, harm: tags.Harm{View: v}}
}

func (p *pass) wakeAt(t time.Time) { p.wake = span.Earlier(p.wake, t) }

// dueStack is a stack with the updates whose images are old enough, and whose windows are open.
type dueStack struct {
	stack         *api.Stack
	updates       []*update
	outdatedSince time.Time
}

// dueStacks returns the stacks that have such updates, the longest outdated first.
func (p *pass) dueStacks() (all []dueStack) {
	hasPolicy := func(svc *api.Service) bool { return svc.Spec.GetRefresh() != nil }
	for _, st := range p.v.Stacks() {
		if !slices.ContainsFunc(p.v.ServicesOf(st.Name), hasPolicy) {
			continue
		}
		if due := p.dueUpdates(st); len(due.updates) > 0 {
			all = append(all, due)
		}
	}
	slices.SortStableFunc(all, func(a, b dueStack) int { return a.outdatedSince.Compare(b.outdatedSince) })
	return all
}

func (p *pass) dueUpdates(st *api.Stack) dueStack {
	due := dueStack{stack: st}
	uses := tags.Uses(p.v, st.Name)
	for _, u := range uses {
		up, err := p.planUpdate(u, uses)
		if err != nil { // Outlook tells the operator
			p.wakeAt(p.now.Add(idleRecheckAfter))
		}
		if up == nil {
			continue
		}
		if at := up.dueAt(p.now); !at.Equal(p.now) {
			p.wakeAt(cmp.Or(at, p.now.Add(idleRecheckAfter)))
			continue
		}
		due.updates = append(due.updates, up)
		due.outdatedSince = span.Earlier(due.outdatedSince, up.outdatedSince)
	}
	return due
}

// stepOf returns the next step of a stack that is due, or nil if it has to wait.
func (p *pass) stepOf(due dueStack) *Step {
	name := due.stack.Name
	if isBackingUp(p.v, name) {
		return nil // their end wakes the loop
	}
	step := &Step{Stack: name, Base: due.stack.Release, Record: &api.Refresh{Automatic: true}}
	var volumes []string
	for _, up := range due.updates {
		// A tag without its backups stays behind, and the others go on.
		if checkBackups(p.v, name, up.volumes, p.now).Obstacle != nil {
			p.wakeAt(p.now.Add(recheckAfter))
			continue
		}
		// Two uses of a tag may come to different images. One is installed for both, and the other one may follow.
		if !slices.ContainsFunc(step.Images, up.isOfSameTag) {
			step.Images = append(step.Images, up.image(p.now))
			volumes = append(volumes, up.volumes...)
		}
	}
	if len(step.Images) == 0 {
		return nil
	}
	backups := checkBackups(p.v, name, volumes, p.now)
	if backups.Obstacle != nil || backups.IsAwaited || stackProblem(p.v, due.stack, p.now) != nil {
		p.wakeAt(p.now.Add(recheckAfter))
		return nil
	}
	if backups.Request != nil {
		step.Backups = backup.Command(backups.Request)
		return step
	}
	for _, b := range backups.Backups {
		step.Record.Backups = append(step.Record.Backups, &api.RefreshBackup{Volume: b.Subject, Id: b.Id})
	}
	return step
}

// WatchedRows has the kinds of rows whose changes may make a step due.
var WatchedRows = []proto.Message{
	&api.Tag{}, &api.Stack{}, &api.Release{}, &api.BackupRun{}, &api.Cluster{}, &api.Node{}, &api.RegistryLogin{},
}
