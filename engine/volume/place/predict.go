package place

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// PredictCopies predicts for a plan which copy of a volume a slot gets. It returns the slot's own rows, and those that
// it would have to choose from if it had none. It leaves out rows that never existed. g may be of a release that isn't
// committed.
func (l *Ledger) PredictCopies(g *Groups, stack string, m Member, d spec.Data) (own, couldGet []*api.Volume) {
	s := l.survey(g, stack, d)
	// A copy that a slot has or shares counts even if it is empty. HasAssumedData adds rows whose data has to be
	// assumed, as during an import. A copy that the slot would take over only counts if it may have data.
	exists := func(row *api.Volume) bool { return row.Exists || HasAssumedData(row) }
	slot := state.SlotID(spec.ServiceID(stack, m.Service.Name), m.Key)
	own = filter(s.bySlot[slot], exists)

	if g.belongsToNodes(d.Name) {
		return own, nil // it gets the copy of whichever node it runs on
	}
	if g.TiesToOneNode(d.Name) { // all slots must use the same copy
		if used := filter(s.used, exists); len(used) > 0 {
			return own, used
		}
		return own, filter(s.unused, l.hasAtLeast(possibleData))
	}
	if inherited := filter(s.inherited[m.Key], l.hasAtLeast(possibleData)); len(inherited) > 0 {
		return own, inherited
	}
	if len(g.Users(d.Name)) == 1 {
		return own, filter(s.unused, l.hasAtLeast(possibleData)) // no other slot could take them
	}
	return own, nil // as one of several replicas, it may get a new copy
}
