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

	// due has the stacks that have anything to do with backups, and when to look at each again; zero: when it changes.
	// The cluster's state is the stack "".
	due     map[string]time.Time
	dirty   map[string]bool
	waiting map[string]bool   // the stacks whose pass has set awaitsState
	changed uint64            // index of the newest entry that is worth a backup of the cluster's state
	urgent  map[string]uint64 // by target: index of the newest entry with an operator's backup
}

// Next is like the function Next, but only reads the stacks that are due or that Note has marked.
func (p *Planner) Next(v state.View, now time.Time) (commands []*api.Command, wake time.Time) {
	if p.due == nil {
		p.lookAtAll(v)
		p.changed = v.Index()
	}
	for stack, at := range p.due {
		if !at.IsZero() && !at.After(now) {
			p.dirty[stack] = true
		}
	}
	started := map[[2]string]int{}
	stacks := slices.Sorted(maps.Keys(p.dirty))
	clear(p.dirty)
	for _, stack := range stacks {
		subjects := subjectsOf(v, stack)
		pass := &pass{v: v, now: now, leap: p.Leap, changed: p.changed, urgent: p.urgent, started: started}
		slices.SortStableFunc(subjects, func(a, b *subject) int { return cmp.Compare(a.rank, b.rank) })
		for _, s := range subjects {
			pass.plan(s)
		}
		if p.due[stack] = pass.wake; len(subjects) == 0 {
			delete(p.due, stack)
		}
		if pass.awaitsState {
			p.waiting[stack] = true
		}
		if len(pass.commands) > 0 { // they may be refused
			commands, p.dirty[stack] = append(commands, pass.commands...), true
		}
	}
	for _, at := range p.due {
		wake = span.Earlier(wake, at)
	}
	return commands, wake
}

func (p *Planner) lookAtAll(v state.View) {
	p.due, p.dirty, p.urgent = map[string]time.Time{}, map[string]bool{"": true}, map[string]uint64{}
	p.waiting = map[string]bool{}
	for _, stack := range stacksOf(v) {
		p.dirty[stack] = true
	}
}

// Note marks the stacks that a change of the state may concern.
func (p *Planner) Note(c state.Change) {
	if p.due == nil {
		return
	}
	for _, d := range c.Deltas {
		if isImportant(d) {
			p.changed = c.Index
			p.touch("")
		}
		switch row := cmp.Or(d.After, d.Before).(type) {
		case *api.Backup:
			p.noteBackup(c.Index, row, d.Before == nil)
		case *api.BackupRun:
			p.dirty[api.StackOfSubject(row.Subject)] = true
		case *api.Stack:
			p.dirty[row.Name] = true
		case *api.Release:
			if old, _ := d.Before.(*api.Release); old == nil || old.Outcome != row.Outcome {
				p.dirty[row.Stack] = true
			}
			p.touch(row.Stack) // its steps
		case *api.Rollout:
			if old, _ := d.Before.(*api.Rollout); old.GetOutcome() != row.Outcome ||
				len(old.GetJournal()) != len(row.Journal) {
				p.touch(api.StackOfSubject(row.ServiceId))
			}
		case *api.Volume:
			p.dirty[row.Stack()] = true
			if subject := row.Operation.GetRunSubject(); subject != "" {
				p.touch(api.StackOfSubject(subject))
			}
		case *api.Service:
			if old, _ := d.Before.(*api.Service); state.IsAsleep(old) != state.IsAsleep(row) {
				p.touch(row.Stack)
			}
		case *api.Task:
			if old, _ := d.Before.(*api.Task); state.Serving(old) != state.Serving(row) ||
				state.Live(old) != state.Live(row) {
				p.touch(api.StackOfSubject(row.ServiceId))
			}
		case *api.BackupTarget:
			p.dirty[""] = true
			p.touchAll()
		case *api.Node:
			if old, _ := d.Before.(*api.Node); d.After == nil || !isAlike(old, row) {
				p.touchAll()
			}
		}
	}
}

func (p *Planner) noteBackup(index uint64, b *api.Backup, isNew bool) {
	p.dirty[api.StackOfSubject(b.Subject)] = true
	switch {
	case !isNew:
	case b.Subject == api.ClusterSubject:
		maps.Copy(p.dirty, p.waiting)
		clear(p.waiting)
	case b.By != "":
		p.urgent[b.Target] = index
	}
}

// touch marks a stack if it has anything to do with backups.
func (p *Planner) touch(stack string) {
	if _, ok := p.due[stack]; ok {
		p.dirty[stack] = true
	}
}

func (p *Planner) touchAll() {
	for stack := range p.due {
		p.dirty[stack] = true
	}
}

// isAlike reports whether two versions of a node can do the same runs.
func isAlike(a, b *api.Node) bool {
	sameRuntime := func(a, b *api.RuntimeFacts) bool { return a.Name == b.Name && a.Error == b.Error }
	return a != nil && a.Status == b.Status && a.Availability == b.Availability && maps.Equal(a.Labels, b.Labels) &&
		a.Facts.GetRestic() == b.Facts.GetRestic() &&
		slices.EqualFunc(a.Facts.GetRuntimes(), b.Facts.GetRuntimes(), sameRuntime)
}

// pass collects the decisions about the subjects of one stack.
type pass struct {
	v        state.View
	now      time.Time
	leap     time.Duration // as in Planner, like the next two
	changed  uint64
	urgent   map[string]uint64
	started  map[[2]string]int // runs that this and other passes over the same view start, by node and target
	commands []*api.Command
	wake     time.Time
	// awaitsState is set if the pass is to be repeated after the next backup of the cluster's state.
	awaitsState bool
}

// plan takes the steps that are due for a subject. What follows from the end of a run is left to the next pass.
func (p *pass) plan(s *subject) {
	if p.redate(s) {
		return
	}
	before := len(p.commands)
	if p.endRuns(s); len(p.commands) > before {
		return
	}
	p.admit(s)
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

// reached reports whether a time has come. If not, the pass is repeated then.
func (p *pass) reached(at time.Time) bool {
	if at.After(p.now) {
		p.wake = span.Earlier(p.wake, at)
		return false
	}
	return true
}

// Command returns the command for a change.
func Command(c *api.ChangeBackups) *api.Command {
	return &api.Command{Kind: &api.Command_ChangeBackups{ChangeBackups: c}}
}

func filter[T any](all []T, keep func(T) bool) (kept []T) {
	for _, row := range all {
		if keep(row) {
			kept = append(kept, row)
		}
	}
	return kept
}

// first returns the first row that meets a condition, or nil.
func first[T any](all []T, is func(T) bool) (found T) {
	if i := slices.IndexFunc(all, is); i >= 0 {
		return all[i]
	}
	return found
}
