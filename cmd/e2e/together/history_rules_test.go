package together

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

// The rules in this file are about histories and restores. The rows say which copy is a volume's, and what a plan has
// promised; the disks say what the copies hold.

// tenure is the time from which a copy was the data of its volume.
type tenure struct {
	since time.Time
	row   *api.Volume
}

// databaseStart is a time at which a stack's database got ready on a volume.
type databaseStart struct {
	at     time.Time
	volume string // its id
}

// replays is what the rules remember.
type replays struct {
	tenures map[string][]tenure        // by id of a volume, oldest first
	starts  map[string][]databaseStart // by stack, oldest first
	// staleClients has the tasks that ran when a replay or its reversal switched a database, by the id of its volume.
	staleClients map[string][]string
	ofStacks     map[string]bool // the restores of stacks that have committed a replay, by id
	recoveries   int             // how many recoveries have committed one
}

// onDisk returns the copy that a row names, even if a fault has destroyed it. It is empty if there never was one.
func (c *cluster) onDisk(row *api.Volume) *simulate.Copy {
	named := c.oracle.Named(row.NodeName, simtest.NameOnDisk(row))
	if len(named) == 0 {
		return &simulate.Copy{}
	}
	return named[len(named)-1]
}

func isSameCopy(a, b *api.Volume) bool {
	return a.NodeName == b.NodeName && a.Generation == b.Generation
}

// checkSwitch checks a change that gives a volume another copy, and ignores any other.
func (c *cluster) checkSwitch(v state.View, d state.Delta) {
	before, _ := d.Before.(*api.Volume)
	row, _ := d.After.(*api.Volume)
	if row == nil || row.InTrash() || before != nil && !before.InTrash() && isSameCopy(before, row) {
		return
	}
	earlier := c.replays.tenures[row.Id]
	c.replays.tenures[row.Id] = append(earlier, tenure{c.Now, row})
	delete(c.replays.staleClients, row.Id)
	if len(earlier) == 0 || before == nil {
		return // it is a new volume
	}
	var committed *api.VolumeOperation // nil: it comes from the trash
	if !before.InTrash() {
		committed = row.Operation
	}
	c.checkHistoryIsKept(earlier[len(earlier)-1].row, row, committed)
	if committed.GetReplay() != nil {
		c.checkReplay(earlier, row)
	}
	// A recovery pauses nothing, because the clients have already lost their database.
	if c.replays.ofStacks[committed.GetId()] || c.replays.ofStacks[before.GetTrash().GetOperation()] {
		c.replays.staleClients[row.Id] = runningClients(v, row.Stack())
	}
}

// checkHistoryIsKept fails if a history loses a span or the end of one, unless an operator has named that volume.
func (c *cluster) checkHistoryIsKept(old, row *api.Volume, committed *api.VolumeOperation) {
	archive := c.before.Service(row.Stack() + "/archive")
	if row.Name() != "log" || archive == nil || archive.Removed {
		return
	}
	isNamed := strings.Contains(c.line, row.Id)
	if committed != nil {
		isNamed = !committed.OfStack && committed.Kind != api.OperationMove
	}
	for _, s := range c.onDisk(old).Spans() {
		covers := func(kept simulate.Span) bool { return kept.ID == s.ID && !kept.To.Before(s.To) }
		if !isNamed && !slices.ContainsFunc(c.onDisk(row).Spans(), covers) {
			c.failf("a history was shortened: %s has lost span %s, or its end", row.Id, s.ID)
		}
	}
}

// checkReplay fails unless a replay has produced what the volume held at the time that its plan has named.
func (c *cluster) checkReplay(earlier []tenure, row *api.Volume) {
	op := row.Operation
	promised := op.Replay.Promised.AsTime()
	source := earlier[len(earlier)-1]
	if op.Kind == api.OperationRecover {
		c.replays.recoveries++
		// Other slots may have later copies of their own.
		for _, t := range earlier {
			if t.row.NodeId == op.Source {
				source = t
			}
		}
	} else {
		c.replays.ofStacks[op.Id] = true
	}
	if op.OfStack || op.Replay.Until != nil {
		// A release may have given the database another volume since that time.
		if id := c.databaseVolumeAt(row.Stack(), promised); id != "" && id != row.Id {
			earlier = c.replays.tenures[id]
		}
		for i, t := range earlier {
			if t.since.Before(promised) && !c.isForgottenInterlude(earlier, i) {
				source = t
			}
		}
	}
	had := c.onDisk(source.row).Writes
	has := c.onDisk(row).Writes
	isEarlierCopy := !isSameCopy(source.row, earlier[len(earlier)-1].row)
	if isEarlierCopy && len(had) == 0 {
		return // it has been purged, so there is nothing to compare with
	}
	// The volume has had no data since it was abandoned, or it started empty and the plan gives up all of its writes.
	// As with a backup, its earlier data is better than none.
	startedEmptyLater := source.row.Origin == nil && len(had) > 0 && !had[0].At.Before(promised)
	fillsEmptyVolume := op.Kind == api.OperationRecover && (len(had) == 0 || startedEmptyLater)
	for _, w := range had {
		if w.By != simulate.ByReplay && w.At.Before(promised) && !slices.Contains(has, w) {
			c.failf("a replay loses more than its plan says: %s lacks a write of %s from %s", row.Id, w.By, w.At)
		}
	}
	for _, w := range has {
		if w.By == simulate.ByReplay {
			continue
		}
		if op.Replay.Until != nil && w.At.After(op.Replay.Until.AsTime()) {
			c.failf("a replay goes too far: %s has a write of %s from %s", row.Id, w.By, w.At)
		}
		if !fillsEmptyVolume && !slices.Contains(had, w) {
			c.failf("a replay brings back discarded data: %s has a write of %s from %s", row.Id, w.By, w.At)
		}
	}
}

// isForgottenInterlude reports whether an undelete has reversed the tenure at an index, and the history has nothing of
// it, as after its own recovery. The history then continues the data that was kept, without a gap.
func (c *cluster) isForgottenInterlude(tenures []tenure, i int) bool {
	if i == 0 || i == len(tenures)-1 || !isSameCopy(tenures[i-1].row, tenures[i+1].row) {
		return false
	}
	kept := c.onDisk(tenures[i-1].row).Writes
	interlude := c.onDisk(tenures[i].row).Writes
	if len(interlude) == 0 {
		return false // it has been purged, so nothing shows what the history should have of it
	}
	isOnlyOfInterlude := func(w simulate.Write) bool {
		return slices.Contains(interlude, w) && !slices.Contains(kept, w)
	}
	histories := c.replays.tenures[tenures[i].row.Stack()+"/log"] // not empty, as one of them was replayed
	for _, s := range c.onDisk(histories[len(histories)-1].row).Spans() {
		if slices.ContainsFunc(s.Writes, isOnlyOfInterlude) {
			return false
		}
	}
	return true
}

// noteDatabaseStart remembers the volume on which the first slot of a database is ready.
func (c *cluster) noteDatabaseStart(d state.Delta) {
	db, _ := d.After.(*api.Task)
	if db == nil || !strings.Contains(db.Id, "/db.1#") || !state.Ready(db) {
		return
	}
	for _, u := range c.Mounted()[db.Id] {
		if u.Kind == api.VolumeManaged {
			stack := api.StackOfSubject(u.ID)
			c.replays.starts[stack] = append(c.replays.starts[stack], databaseStart{c.Now, u.ID})
			// A copy only counts as the data once the database has stopped serving the one before it.
			if tenures := c.replays.tenures[u.ID]; len(tenures) > 1 {
				if newest := &tenures[len(tenures)-1]; u.Copy == c.onDisk(tenures[len(tenures)-2].row) {
					newest.since = c.Now
				}
			}
		}
	}
}

// databaseVolumeAt returns the id of the volume on which a stack's database had last started at a time, or "".
func (c *cluster) databaseVolumeAt(stack string, at time.Time) string {
	for _, start := range slices.Backward(c.replays.starts[stack]) {
		if start.at.Before(at) {
			return start.volume
		}
	}
	return ""
}

// runningClients returns the ids of the tasks that may have connections to a stack's database.
func runningClients(v state.View, stack string) (ids []string) {
	for _, t := range v.Tasks() {
		isClient := t.ServiceId == stack+"/web" && slices.Contains(state.Needs(v.Service(t.ServiceId)), stack+"/db")
		if isClient && t.Status.GetState() == api.TaskState_TASK_STATE_RUNNING {
			ids = append(ids, t.Id)
		}
	}
	return ids
}

// checkClientsHaveStopped fails if a database starts on switched data while a client of the previous data still runs.
func (c *cluster) checkClientsHaveStopped(v state.View, d state.Delta) {
	db, _ := d.After.(*api.Task)
	if db == nil || !strings.HasSuffix(db.ServiceId, "/db") || !state.Ready(db) {
		return
	}
	for _, u := range c.Mounted()[db.Id] {
		stale := c.replays.staleClients[u.ID]
		tenures := c.replays.tenures[u.ID]
		if len(stale) == 0 || u.Copy != c.onDisk(tenures[len(tenures)-1].row) {
			continue
		}
		delete(c.replays.staleClients, u.ID)
		for _, id := range runningClients(v, api.StackOfSubject(u.ID)) {
			isKnown, isDown := c.NodeState(v.Node(v.Task(id).NodeId).GetName())
			// The plan says that a task isn't waited for if nobody can stop it.
			canBeStopped := isKnown && !isDown && v.Task(id).Status.GetUnobservedSince() == nil
			if slices.Contains(stale, id) && canBeStopped {
				c.failf("a client runs across a restore: %s still runs when %s is ready", id, db.Id)
			}
		}
	}
}

// purgeOfMissing matches the advice of an undelete that is refused because the data of one of its copies is gone.
var purgeOfMissing = regexp.MustCompile("without the missing copy .*`(orch volume purge [^`]+)`")

// regret restores a stack to a time at which its application doesn't start, and checks that one command reverses that.
func (c *cluster) regret(stack string) {
	c.advance(time.Minute)
	before := c.State.View()
	c.Hold(stack+"/web", api.TaskState_TASK_STATE_RUNNING)
	defer func() {
		c.EndHold(stack + "/web")
		c.advance(time.Minute)
	}()
	if _, err := c.run("orch volume restore " + stack + " --at 30s --detach"); err != nil {
		return // the cluster may refuse it
	}
	c.advance(time.Minute)
	var replaced []*api.Volume
	for _, old := range before.Volumes() {
		op := c.State.View().Volume(old.Key()).GetOperation()
		isRestored := op.GetOfStack() && op.Committed() && op.Id != old.Operation.GetId()
		if isRestored && old.Exists && !old.Missing {
			replaced = append(replaced, old)
		}
	}
	if len(replaced) == 0 {
		return
	}
	output, _ := c.run("orch volume undelete " + stack)
	// A copy whose data is gone can't return, so the operator has to agree to do without it.
	for range before.Volumes() {
		if purge := purgeOfMissing.FindStringSubmatch(output); purge != nil {
			_, _ = c.run(purge[1]) // if it fails, the undelete does too
			output, _ = c.run("orch volume undelete " + stack)
		}
	}
	for _, old := range replaced {
		isBack := func(row *api.Volume) bool { return !row.InTrash() && isSameCopy(row, old) }
		if !slices.ContainsFunc(c.State.View().Copies(old.Id), isBack) {
			c.failf("a restore can't be reversed: %s doesn't have its previous data: %s", old.Id, output)
		}
	}
}
