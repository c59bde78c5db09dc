package reconcile

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Anchor is the slot of another service on whose node a slot's tasks run, as its service is near that one.
type Anchor struct {
	Slot string // "web.1"; empty: the other service has no slot
	Node string // id of the slot's node; empty: it has none yet
}

// Anchors returns the Plan.Near that a service would have if its only slot had this key.
func Anchors(v state.View, svc *api.Service, key string) map[string]Anchor {
	s := newService(v, svc, state.Everywhere, time.Time{})
	s.anchored([]string{key})
	return s.Near
}

// anchored sets the anchors of the service's slots, by their keys: the wanted ones in order, then those of its surge.
func (s *service) anchored(mine []string) {
	near := s.svc.Spec.GetPlacement().GetNear()
	if near == "" || s.svc.Spec.Mode == api.ModeGlobal {
		return
	}
	other := spec.ServiceID(s.svc.Stack, near)
	var theirs []string
	there := s.view.SlotsOf(other)
	state.SortSlots(there)
	for _, slot := range there {
		if state.Declared(slot) { // a surge may be dropped
			theirs = append(theirs, slot.Key)
		}
	}
	tasks := map[string][]*api.Task{}
	for _, t := range s.view.TasksOf(other) {
		tasks[t.SlotId] = append(tasks[t.SlotId], t)
	}
	s.Near = make(map[string]Anchor, len(mine))
	pair := pairs(mine, theirs)
	for _, key := range mine {
		a := Anchor{}
		if to, ok := pair[state.SlotNode(&api.Slot{Key: key})]; ok { // a twin has the anchor of its slot
			a = Anchor{Slot: near + "." + to, Node: s.home(tasks[state.SlotID(other, to)])}
		}
		s.Near[state.SlotID(s.svc.Id, key)] = a
	}
}

// unpaired reports whether the service that this one is near has no slot of that key.
func (s *service) unpaired(key string) bool {
	near := s.svc.Spec.GetPlacement().GetNear()
	return near != "" && !state.Declared(s.view.Slot(state.SlotID(spec.ServiceID(s.svc.Stack, near), key)))
}

// pairs gives each of mine one of theirs: the one of the same name, else one that nobody has yet, else all in turn.
// So each of theirs has one of mine if there are enough, and none has two more than another.
func pairs(mine, theirs []string) map[string]string {
	pair := make(map[string]string, len(mine))
	if len(theirs) == 0 {
		return pair
	}
	free := make(map[string]bool, len(theirs))
	for _, k := range theirs {
		free[k] = true
	}
	for _, k := range mine {
		if free[k] {
			pair[k], free[k] = k, false
		}
	}
	next := make([]string, 0, len(theirs))
	for _, k := range theirs {
		if free[k] {
			next = append(next, k)
		}
	}
	for _, k := range mine {
		if pair[k] != "" {
			continue
		}
		if len(next) == 0 {
			next = theirs
		}
		pair[k], next = next[0], next[1:]
	}
	return pair
}

// home returns the node of a slot with these tasks: where it serves, else where its newest task runs or ran. A task
// that waits for a node doesn't count, so a slot that restarts keeps its place.
func (s *service) home(tasks []*api.Task) string {
	var at *api.Task
	if t := state.Latest(tasks); t.GetOperation() != "" && s.node(t.NodeId) != nil {
		return t.NodeId // newer tasks ran before the move
	}
	for _, t := range tasks {
		if s.node(t.NodeId) == nil || state.IsStandby(t) {
			continue
		}
		if now, was := s.serving(t), s.serving(at); at == nil || now && !was || now == was && t.Attempt > at.Attempt {
			at = t
		}
	}
	return at.GetNodeId()
}

// astray returns why a task isn't with its anchor, or nil, and the volume that keeps it from following, or nil.
func (s *service) astray(t *api.Task) (why *api.Phrase, held *api.Volume) {
	a := s.Near[t.SlotId]
	if a.Node == "" || t.NodeId == "" || a.Node == t.NodeId {
		return nil, nil
	}
	return phrase.AnchorElsewhere(a.Slot, s.node(a.Node).GetName()), s.heldBy(s.slot[t.SlotId], t)
}

// explainAstray sets the wait of a task that stays with its volume instead of following its anchor.
func (s *service) explainAstray(t *api.Task) {
	if why, held := s.astray(t); held != nil && state.Wanted(t) {
		why = phrase.StaysWithVolume(held.Name(), why)
		s.explainOnce(t, &api.Wait{ReasonPhrase: why, Since: stamp(s.now)})
	}
}

// awaitsAnchor returns what a slot's next task waits for before it can follow its anchor, or nil.
func (s *service) awaitsAnchor(slot *api.Slot) *api.Phrase {
	switch a, near := s.Near[slot.Id]; {
	case !near || a.Node != "":
		return nil
	case a.Slot == "":
		name := s.svc.Spec.Placement.Near
		if other := s.view.Service(spec.ServiceID(s.svc.Stack, name)); other != nil && !other.Removed &&
			s.view.Idle(other) {
			return phrase.AwaitsIdleAnchor(name, other.Id)
		}
		return phrase.AwaitsAnchorTask(name)
	default:
		return phrase.AwaitsAnchorNode(a.Slot)
	}
}

// beside reports whether n has tasks of the service that a global one is near. Without such a service, it returns def.
func (s *service) beside(n *api.Node, def bool) bool {
	near := s.svc.Spec.GetPlacement().GetNear()
	if near == "" || s.svc.Spec.Mode != api.ModeGlobal {
		return def
	}
	if s.hosts == nil {
		s.hosts = Hosts(s.view, spec.ServiceID(s.svc.Stack, near))
	}
	return s.hosts[n.Id]
}

// drained reports whether the service's tasks have to leave n. Those of a global service that is near another one stay
// as long as that has tasks there, unless the drain stops those.
func (s *service) drained(n *api.Node) bool {
	return n.Availability == api.NodeDrain && (n.DrainStops || !s.beside(n, false))
}

// Hosts returns the nodes that have tasks of a service, by id. A task that has ended counts until its slot's next one
// has a node, so that a restart changes nothing.
func Hosts(v state.View, service string) map[string]bool {
	hosts := map[string]bool{}
	for slot, tasks := range v.SlotTasks(service) {
		placed := slices.DeleteFunc(tasks, func(t *api.Task) bool { return t.NodeId == "" })
		for _, t := range placed {
			if state.Live(t) {
				hosts[t.NodeId] = true
			}
		}
		if t := state.Latest(placed); t != nil && !slot.Removed {
			hosts[t.NodeId] = true
		}
	}
	return hosts
}
