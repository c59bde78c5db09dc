package place

import (
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Step 1 of the search for a task's node: who uses each copy of a volume. A row keeps listing a slot after that slot is
// gone, so the list alone doesn't tell. For example, db now has one replica, and its volume has three rows:
//
//   - The row on node a lists db.1. It is used.
//   - The row on b lists db.2, which was scaled away. It is unused, but bySlot finds it if db.2 returns.
//   - The row on c lists old.3, whose service is gone. It is unused, and inherited by any slot with the key "3".

// survey sorts the live rows of one volume by who uses them, according to one release of its stack. A row's users are
// the numbered slots that it lists, provided that they are wanted and still mount the volume. The slots of global
// services aren't users.
type survey struct {
	rows   []*api.Volume
	used   []*api.Volume // the rows that have users
	unused []*api.Volume // the other rows, unless keptForGlobal; they stay here if the pass adds a user

	bySlot    map[string][]*api.Volume // by the id of each slot that they list, user or not
	usedBy    map[string][]*api.Volume // by the name of each service with a user
	inherited map[string][]*api.Volume // by the key of each listed slot whose service no longer mounts the volume

	servicesOn map[string]map[string]bool // by the id of a node, the services that have users there
	userCount  map[string]int             // by the name of a service

	// By the key of a row.
	hasRow        map[string]bool // it is in rows
	keptForGlobal map[string]bool // it only holds what a global service keeps on its node
}

func (s *survey) isKeptForGlobal(row *api.Volume) bool { return s.keptForGlobal[row.Key()] }

func (s *survey) isUsed(row *api.Volume) bool { return len(s.servicesOn[row.NodeId]) > 0 }

func (s *survey) isUsedBy(row *api.Volume, service string) bool {
	return s.servicesOn[row.NodeId][service]
}

// isInheritedBy reports whether the slots with a key are heirs to a row, as after their service was renamed.
func (s *survey) isInheritedBy(row *api.Volume, key string) bool {
	return rowOn(s.inherited[key], row.NodeId) != nil
}

// survey returns the survey of a volume according to the release that g describes. It is made once for each pass, and
// Record adds the slots that the pass places.
func (l *Ledger) survey(g *Groups, stack string, d spec.Data) *survey {
	id := api.VolumeID(stack, d.Name)
	if s := l.surveys[id][g]; s != nil {
		return s
	}
	s := &survey{
		rows:          l.Rows(stack, d),
		bySlot:        map[string][]*api.Volume{},
		usedBy:        map[string][]*api.Volume{},
		inherited:     map[string][]*api.Volume{},
		servicesOn:    map[string]map[string]bool{},
		userCount:     map[string]int{},
		hasRow:        map[string]bool{},
		keptForGlobal: map[string]bool{},
	}
	for _, row := range s.rows {
		l.classify(s, g, d.Name, row)
	}
	if l.surveys[id] == nil {
		l.surveys[id] = map[*Groups]*survey{}
	}
	l.surveys[id][g] = s
	return s
}

// classify enters a row into the lists of a survey. name is the volume's name in its stack.
func (l *Ledger) classify(s *survey, g *Groups, name string, row *api.Volume) {
	s.hasRow[row.Key()] = true
	// Data that an operator has put on a node may be meant for any service, not only for the global one there.
	isFromOperator := row.Unowned || (row.Adopted && len(row.Slots) == 0)
	if len(g.Global(name)) > 0 && !isFromOperator && !listsNumberedSlot(row) {
		s.keptForGlobal[row.Key()] = true
	}

	for _, slot := range row.Slots {
		s.bySlot[slot] = append(s.bySlot[slot], row)
		service, key := splitSlot(slot)
		if !g.uses(service, key, name) {
			s.inherited[key] = appendOnce(s.inherited[key], row)
			continue
		}
		// Both the mode and the key are checked, because the slot may be from before a change of mode.
		svc := g.Service(service)
		if svc.Mode != api.ModeGlobal && isNumbered(key) && l.isSlotWanted(svc, slot, key) {
			s.addUser(row, service)
		}
	}
	if !s.isUsed(row) && !s.isKeptForGlobal(row) {
		s.unused = append(s.unused, row)
	}
}

// isSlotWanted reports whether a service has a slot once the pass is carried out, or may get it later. A copy is only
// kept for such a slot.
func (l *Ledger) isSlotWanted(svc *api.ServiceSpec, id, key string) bool {
	slot := l.plannedSlots[id] // as this pass writes it
	if slot == nil {
		slot = l.view.Slot(id)
	}
	if state.IsRegular(slot) {
		return true // it is one of the service's regular replicas
	}
	if !isWithinCount(svc, key) {
		return false
	}
	// The plan of a release asks before any pass has created its slots, so all within the count may still come.
	// The same holds with autoscaling, where the count is the maximum, which the service may reach at any time.
	if l.plannedSlots == nil || svc.Autoscale != nil {
		return true
	}
	// If the slot doesn't exist yet and its service still lacks replicas, a later pass will create it. But a service
	// with two replicas may have web.1 and web.3 after a canary, and then web.2 won't come.
	serviceID, _, _ := strings.Cut(id, ".")
	return slot == nil && l.view.CountRegular(serviceID) < Slots(svc)
}

// addUser notes that one more slot of a service uses a row, which may be new.
func (s *survey) addUser(row *api.Volume, service string) {
	if !s.hasRow[row.Key()] {
		s.hasRow[row.Key()] = true
		s.rows = append(s.rows, row)
	}
	if !s.isUsed(row) {
		s.servicesOn[row.NodeId] = map[string]bool{}
		s.used = append(s.used, row)
	}
	if !s.isUsedBy(row, service) {
		s.servicesOn[row.NodeId][service] = true
		s.usedBy[service] = append(s.usedBy[service], row)
	}
	delete(s.keptForGlobal, row.Key())
	s.userCount[service]++
}
