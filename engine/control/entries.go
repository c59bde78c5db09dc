package control

import (
	"orch/engine/api"
)

// maxEntryRows bounds the rows that one log entry changes.
const maxEntryRows = 2000

// mergeAdvancesAndReleases adds the advances of rollouts to the entries, and the changes of releases to the last of
// those entries, because a release that ends looks at the outcomes of its rollouts.
func (p *planner) mergeAdvancesAndReleases() {
	for _, advance := range p.advances {
		p.flushIfFull()
		// An op and the slots that it changes are stored together, so an entry may exceed maxEntryRows by one advance.
		p.batch.Rollouts = append(p.batch.Rollouts, advance)
		p.batchSize += 1 + len(advance.Slots)
	}
	p.batch.Releases = p.releases
	p.flushIfFull()
}

// merge adds c to the entries. Slots come before their tasks, and the rows of volumes with the first task that needs
// them; related changes may be spread over several entries, since each is safe without those that follow.
func (p *planner) merge(c *api.Changes) {
	for _, s := range c.PutSlots {
		p.batch.PutSlots = append(p.batch.PutSlots, s)
		p.countRow()
	}
	for _, t := range c.Create {
		p.batch.Create = append(p.batch.Create, t)
		p.takeRows(t.Id)
		p.countRow()
	}
	for _, ch := range c.Change {
		p.batch.Change = append(p.batch.Change, ch)
		p.takeRows(ch.Id)
		p.countRow()
	}
	for _, id := range c.DeleteTasks {
		p.batch.DeleteTasks = append(p.batch.DeleteTasks, id)
		p.countRow()
	}
	// The rest of a service's changes isn't split, so an entry may exceed maxEntryRows.
	p.batch.DeleteSlots = append(p.batch.DeleteSlots, c.DeleteSlots...)
	p.batch.DeleteServices = append(p.batch.DeleteServices, c.DeleteServices...)
	p.batch.Services = append(p.batch.Services, c.Services...)
	p.batchSize += len(c.DeleteSlots) + len(c.DeleteServices) + len(c.Services)
	p.flushIfFull()
}

// countRow counts a row that was added to the batch.
func (p *planner) countRow() {
	p.batchSize++
	p.flushIfFull()
}

func (p *planner) flushIfFull() {
	if p.batchSize >= maxEntryRows {
		p.flush()
	}
}

// flush turns the batch into an entry, unless it is empty.
func (p *planner) flush() {
	// These aren't counted in batchSize, as each stack has at most one of each.
	uncounted := len(p.batch.DeleteStacks) + len(p.batch.Releases)
	if p.batchSize+uncounted == 0 {
		return
	}
	p.Changes = append(p.Changes, p.batch)
	p.batch = &api.Changes{}
	p.batchSize = 0
}

// takeRows adds the rows of volumes that a task's placement needs to the batch. It has to precede countRow, which may
// end the entry, so that the task is never stored without them.
func (p *planner) takeRows(task string) {
	if keys := p.neededRows[task]; keys != nil {
		p.batchSize += p.ledger.Take(keys, p.batch)
	}
}

// takeOtherRows adds the changes of rows that no placement has needed.
func (p *planner) takeOtherRows() {
	if p.ledger == nil {
		return
	}
	for _, key := range p.ledger.Changed() {
		p.batchSize += p.ledger.Take([]string{key}, p.batch) // this skips the rows that takeRows has added
		p.flushIfFull()
	}
}
