package control

import (
	"orch/engine/api"
	"orch/engine/volume/place"
)

// maxEntryRows bounds the rows that one log entry changes.
const maxEntryRows = 2000

// entries packs all decisions of a pass into log entries.
func (p *planner) entries() []*api.Changes {
	out := packer{full: p.expirations, entry: &api.Changes{}, ledger: p.ledger, neededRows: p.neededRows}
	out.add(&api.Changes{Change: p.yielded})
	for _, advance := range p.advances {
		out.flushIfFull()
		// An op and the slots that it changes are stored together, so an entry may exceed maxEntryRows by one advance.
		out.entry.Rollouts = append(out.entry.Rollouts, advance)
		out.rows += 1 + len(advance.Slots)
	}
	// Releases go with the last advance, because a release that ends looks at the outcomes of its rollouts.
	out.entry.Releases = p.releases
	out.flushIfFull()
	for _, pl := range p.plans {
		out.add(pl.plan.Changes)
	}
	out.addRemainingVolumes()
	out.entry.DeleteStacks = p.emptiedStacks()
	out.flush()
	return out.full
}

// packer splits changes into entries of about maxEntryRows.
type packer struct {
	full  []*api.Changes
	entry *api.Changes // is being filled
	rows  int          // in entry, without releases and stacks: each stack has at most one of each

	ledger     *place.Ledger       // nil if the pass has looked at no volume
	neededRows map[string][]string // see planner
}

// add packs the changes of a service. Slots come before their tasks. Related changes may be spread over several
// entries, since each is safe without those that follow.
func (p *packer) add(c *api.Changes) {
	for _, s := range c.PutSlots {
		p.entry.PutSlots = append(p.entry.PutSlots, s)
		p.count(1)
	}
	for _, t := range c.Create {
		p.entry.Create = append(p.entry.Create, t)
		p.count(1 + p.addVolumesOf(t.Id))
	}
	for _, change := range c.Change {
		p.entry.Change = append(p.entry.Change, change)
		p.count(1 + p.addVolumesOf(change.Id))
	}
	for _, id := range c.DeleteTasks {
		p.entry.DeleteTasks = append(p.entry.DeleteTasks, id)
		p.count(1)
	}
	// The rest of a service's changes isn't split, so an entry may exceed maxEntryRows.
	p.entry.DeleteSlots = append(p.entry.DeleteSlots, c.DeleteSlots...)
	p.entry.DeleteServices = append(p.entry.DeleteServices, c.DeleteServices...)
	p.entry.Services = append(p.entry.Services, c.Services...)
	p.count(len(c.DeleteSlots) + len(c.DeleteServices) + len(c.Services))
}

// addVolumesOf adds the rows of volumes without which a task must not be stored, and returns their number.
func (p *packer) addVolumesOf(task string) int {
	if keys := p.neededRows[task]; keys != nil {
		return p.ledger.Take(keys, p.entry)
	}
	return 0
}

// addRemainingVolumes adds the changed rows of volumes that no task has needed.
func (p *packer) addRemainingVolumes() {
	if p.ledger == nil {
		return
	}
	for _, key := range p.ledger.Changed() {
		p.count(p.ledger.Take([]string{key}, p.entry)) // Take adds each row only once
	}
}

// count notes rows that were added to the entry, and starts another entry if it is full.
func (p *packer) count(rows int) {
	p.rows += rows
	p.flushIfFull()
}

func (p *packer) flushIfFull() {
	if p.rows >= maxEntryRows {
		p.flush()
	}
}

func (p *packer) flush() {
	if p.rows+len(p.entry.DeleteStacks)+len(p.entry.Releases) == 0 {
		return
	}
	p.full = append(p.full, p.entry)
	p.entry = &api.Changes{}
	p.rows = 0
}
