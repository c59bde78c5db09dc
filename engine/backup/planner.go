package backup

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// Planner is the leader's loop. It only remembers where to look, so the zero value is right at any time: it looks at
// everything, and assumes that the cluster's state has changed. It is for one goroutine.
type Planner struct {
	// Leap is how far the clock has jumped ahead, or back if it is negative, while it may be wrong. No backup expires
	// or is removed unless it is 0.
	Leap time.Duration

	wakeOf              map[string]time.Time // pass.wake of each stack that has anything to do with backups
	dirty               map[string]bool      // the stacks that Next has to look at
	awaitingStateBackup map[string]bool      // the stacks that become dirty with the next backup of the cluster's state
	toSave              stateChanges
}

// stateStack stands for the cluster's state among the names of stacks, as in api.StackOfSubject.
const stateStack = ""

// Next returns the commands that are due, and when the next ones are. It only reads the stacks that are due or that
// Note has marked.
func (p *Planner) Next(v state.View, now time.Time) (commands []*api.Command, wake time.Time) {
	if p.wakeOf == nil {
		p.lookAtAll(v)
		p.toSave.lastImportant = v.Index()
	}
	for stack, at := range p.wakeOf {
		if !at.IsZero() && !at.After(now) {
			p.dirty[stack] = true
		}
	}
	started := map[nodeAndTarget]int{} // the new runs of all passes, which count toward maxRunsPerNode
	stacks := slices.Sorted(maps.Keys(p.dirty))
	clear(p.dirty)
	for _, stack := range stacks {
		pass := &pass{v: v, now: now, leap: p.Leap, toSave: p.toSave, started: started}
		p.planStack(pass, stack)
		commands = append(commands, pass.commands...)
	}
	for _, at := range p.wakeOf {
		wake = span.Earlier(wake, at)
	}
	return commands, wake
}

// planStack runs a pass over a stack, and records when to look at it again.
func (p *Planner) planStack(pass *pass, stack string) {
	subjects := subjectsOf(pass.v, stack)
	if len(subjects) == 0 {
		delete(p.wakeOf, stack)
		return
	}
	// Databases come first, so that their files see the runs that they have to wait for.
	slices.SortStableFunc(subjects, func(a, b *subject) int { return cmp.Compare(a.rank, b.rank) })
	for _, s := range subjects {
		pass.plan(s)
	}
	p.wakeOf[stack] = pass.wake
	if pass.awaitsStateBackup {
		p.awaitingStateBackup[stack] = true
	}
	if len(pass.commands) > 0 { // they may be refused, and then no change would mark the stack
		p.dirty[stack] = true
	}
}

func (p *Planner) lookAtAll(v state.View) {
	p.wakeOf = map[string]time.Time{}
	p.dirty = map[string]bool{stateStack: true}
	p.awaitingStateBackup = map[string]bool{}
	p.toSave.lastRequestedBackup = map[string]uint64{}
	for _, stack := range stacksOf(v) {
		p.dirty[stack] = true
	}
}

// Note marks the stacks that a change of the state may concern.
func (p *Planner) Note(c state.Change) {
	if p.wakeOf == nil {
		return // the first call of Next looks at everything
	}
	for _, d := range c.Deltas {
		if isImportant(d) {
			p.toSave.lastImportant = c.Index
			p.markIfBackedUp(stateStack)
		}
		p.noteDelta(c.Index, d)
	}
}

// noteDelta marks the stacks for one row. A row that may give a stack its first subject marks it in any case. Rows that
// can only remove or add an obstacle cost nothing in a stack without backups.
func (p *Planner) noteDelta(index uint64, d state.Delta) {
	// For a new row, old is nil. For a deleted one, row and old are the same, so the comparisons below find no change.
	// StackOfSubject also works for the id of a service, which starts with its stack just like a volume's.
	switch row := cmp.Or(d.After, d.Before).(type) {
	case *api.Backup:
		p.dirty[api.StackOfSubject(row.Subject)] = true
		if d.Before == nil {
			p.noteNewBackup(index, row)
		}
	case *api.BackupRun:
		p.dirty[api.StackOfSubject(row.Subject)] = true
	case *api.Stack:
		p.dirty[row.Name] = true
	case *api.Release:
		old, _ := d.Before.(*api.Release)
		if old == nil || old.Outcome != row.Outcome { // other declarations may be in force now
			p.dirty[row.Stack] = true
		}
		p.markIfBackedUp(row.Stack) // a backup may wait for one of its steps
	case *api.Rollout:
		old, _ := d.Before.(*api.Rollout)
		if old.GetOutcome() != row.Outcome || len(old.GetJournal()) != len(row.Journal) { // see isResting
			p.markIfBackedUp(api.StackOfSubject(row.ServiceId))
		}
	case *api.Volume:
		p.dirty[row.Stack()] = true
		if subject := row.Operation.GetRunSubject(); subject != "" { // a restore may read another stack's backup
			p.markIfBackedUp(api.StackOfSubject(subject))
		}
	case *api.Service:
		old, _ := d.Before.(*api.Service)
		if state.IsAsleep(old) != state.IsAsleep(row) {
			p.markIfBackedUp(row.Stack)
		}
	case *api.Task:
		// A deletion needs no mark, because a service's tasks have ended before they are deleted.
		old, _ := d.Before.(*api.Task)
		if state.Serving(old) != state.Serving(row) || state.Live(old) != state.Live(row) {
			p.markIfBackedUp(api.StackOfSubject(row.ServiceId))
		}
	case *api.BackupTarget:
		p.dirty[stateStack] = true
		p.markAllBackedUp()
	case *api.Node:
		old, _ := d.Before.(*api.Node)
		if old == nil || d.After == nil || !canDoSameRuns(old, row) {
			p.markAllBackedUp()
		}
	}
}

func (p *Planner) noteNewBackup(index uint64, b *api.Backup) {
	if b.Subject == api.ClusterSubject {
		maps.Copy(p.dirty, p.awaitingStateBackup)
		clear(p.awaitingStateBackup)
	} else if b.By != "" { // the operator's command waits until a backup of the state knows of this one
		p.toSave.lastRequestedBackup[b.Target] = index
	}
}

// markIfBackedUp marks a stack if it has anything to do with backups.
func (p *Planner) markIfBackedUp(stack string) {
	if _, ok := p.wakeOf[stack]; ok {
		p.dirty[stack] = true
	}
}

func (p *Planner) markAllBackedUp() {
	for stack := range p.wakeOf {
		p.dirty[stack] = true
	}
}

// canDoSameRuns reports whether two versions of a node are equal in all that decides which runs it can do.
func canDoSameRuns(a, b *api.Node) bool {
	if a.Status != b.Status || a.Availability != b.Availability || !maps.Equal(a.Labels, b.Labels) {
		return false
	}
	sameRuntime := func(a, b *api.RuntimeFacts) bool { return a.Name == b.Name && a.Error == b.Error }
	return a.Facts.GetRestic() == b.Facts.GetRestic() &&
		slices.EqualFunc(a.Facts.GetRuntimes(), b.Facts.GetRuntimes(), sameRuntime)
}
