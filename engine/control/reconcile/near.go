package reconcile

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// If the service cache is `near` web, each slot of cache (a follower) runs on the node of one slot of web (its anchor).
// With 3 replicas of cache and 2 of web, cache.1 and cache.3 follow web.1, and cache.2 follows web.2. A global service
// has no such pairs: it runs on each node that has a task of web.

// Anchor is the slot of another service on whose node a slot's tasks run, as its service is near that one.
type Anchor struct {
	Slot string // "web.1"; empty: the other service has no slot
	Node string // id of the slot's node; empty: it has none yet
}

// Anchors returns the Plan.Near that a service would have if its only slot had this key.
func Anchors(v state.View, svc *api.Service, key string) map[string]Anchor {
	return newService(v, svc, state.Everywhere, time.Time{}).anchorsOf([]string{key})
}

// anchorsOf returns the Plan.Near of the slots with these keys. Earlier keys are paired first.
func (s *service) anchorsOf(keys []string) map[string]Anchor {
	near := s.svc.Spec.GetPlacement().GetNear()
	if near == "" || s.isGlobal() {
		return nil // a global service follows nodes instead of slots, see hostsAnchor
	}
	other := spec.ServiceID(s.svc.Stack, near)
	tasks := map[string][]*api.Task{} // by slot id
	for _, t := range s.view.TasksOf(other) {
		tasks[t.SlotId] = append(tasks[t.SlotId], t)
	}
	anchorKeys := pairs(keys, regularKeys(s.view, other)) // a surge is no anchor, as it may be dropped
	anchors := make(map[string]Anchor, len(keys))
	for _, key := range keys {
		var anchor Anchor
		regularKey := state.SlotNode(&api.Slot{Key: key}) // the twin "2+" has the anchor of slot "2"
		if anchorKey, ok := anchorKeys[regularKey]; ok {
			anchor.Slot = near + "." + anchorKey
			anchor.Node = s.anchorNode(tasks[state.SlotID(other, anchorKey)])
		}
		anchors[state.SlotID(s.svc.Id, key)] = anchor
	}
	return anchors
}

// regularKeys returns the keys of a service's regular slots, in order.
func regularKeys(v state.View, service string) (keys []string) {
	slots := v.SlotsOf(service)
	state.SortSlots(slots)
	for _, slot := range slots {
		if state.IsRegular(slot) {
			keys = append(keys, slot.Key)
		}
	}
	return keys
}

// isUnpaired reports whether the service that this one is near has no slot of that key. Scaling down prefers to remove
// such slots (groupByNode).
func (s *service) isUnpaired(key string) bool {
	near := s.svc.Spec.GetPlacement().GetNear()
	return near != "" && !state.IsRegular(s.view.Slot(state.SlotID(spec.ServiceID(s.svc.Stack, near), key)))
}

// pairs maps the key of each follower to the key of an anchor. Each anchor gets a follower if there are enough, and
// none gets two more than another.
func pairs(followers, anchors []string) map[string]string {
	anchorOf := make(map[string]string, len(followers))
	if len(anchors) == 0 {
		return anchorOf
	}
	// Slots with the same key belong together.
	isFollower := make(map[string]bool, len(followers))
	for _, key := range followers {
		isFollower[key] = true
	}
	var queue []string
	for _, key := range anchors {
		if isFollower[key] {
			anchorOf[key] = key
		} else {
			queue = append(queue, key)
		}
	}
	// The other followers get the anchors that are left, and then all anchors in turn.
	for _, key := range followers {
		if anchorOf[key] != "" {
			continue
		}
		if len(queue) == 0 {
			queue = anchors
		}
		anchorOf[key] = queue[0]
		queue = queue[1:]
	}
	return anchorOf
}

// anchorNode returns the node of a slot with these tasks: where it serves, else where its newest task runs or ran. A
// task that waits for a node doesn't count, so a slot that restarts keeps its place.
func (s *service) anchorNode(tasks []*api.Task) string {
	// The move of a volume creates the successor early, so restarts on the old node may have higher attempt numbers.
	// Latest goes by which task had its turn last. It skips a successor that is still held (a standby), as does the
	// loop below, so the anchor stays on its old node until the move is committed.
	if t := state.Latest(tasks); t.GetOperation() != "" && s.node(t.NodeId) != nil {
		return t.NodeId // it has moved with its volume, and any higher attempts ran before that
	}
	var best *api.Task
	for _, t := range tasks {
		if s.node(t.NodeId) == nil || state.IsStandby(t) {
			continue
		}
		if s.isBetterAnchor(t, best) {
			best = t
		}
	}
	return best.GetNodeId()
}

// isBetterAnchor prefers the task that serves, and otherwise the newer one. other may be nil.
func (s *service) isBetterAnchor(t, other *api.Task) bool {
	if s.isServing(t) != s.isServing(other) {
		return s.isServing(t)
	}
	return other == nil || t.Attempt > other.Attempt
}

// whyApartFromAnchor says where a task's anchor is if that is another node, and otherwise returns nil.
func (s *service) whyApartFromAnchor(t *api.Task) *api.Phrase {
	anchor := s.Near[t.SlotId]
	if anchor.Node == "" || t.NodeId == "" || anchor.Node == t.NodeId {
		return nil
	}
	return phrase.AnchorElsewhere(anchor.Slot, s.node(anchor.Node).GetName())
}

// explainApartFromAnchor sets the wait of a task that stays with its volume instead of following its anchor.
func (s *service) explainApartFromAnchor(t *api.Task) {
	why := s.whyApartFromAnchor(t)
	if why == nil {
		return
	}
	if row := s.tyingVolume(s.slot[t.SlotId], t); row != nil && state.Wanted(t) {
		s.setWaitOnce(t, s.newWait(phrase.StaysWithVolume(row.Name(), why)))
	}
}

// whyNoAnchor returns what a slot's next task waits for before it can follow its anchor, or nil.
func (s *service) whyNoAnchor(slot *api.Slot) *api.Phrase {
	anchor, follows := s.Near[slot.Id]
	if !follows || anchor.Node != "" {
		return nil
	}
	if anchor.Slot != "" {
		return phrase.AwaitsAnchorNode(anchor.Slot)
	}
	name := s.svc.Spec.Placement.Near
	other := s.view.Service(spec.ServiceID(s.svc.Stack, name))
	if other != nil && !other.Removed && s.view.Idle(other) {
		return phrase.AwaitsIdleAnchor(name, other.Id) // it is scaled to 0, or its stack is stopped
	}
	return phrase.AwaitsAnchorTask(name)
}

// IsNearAny reports whether `near` ties a service to another one of its stack, in either direction.
func IsNearAny(v state.View, svc *api.Service) bool {
	if svc.Spec.GetPlacement().GetNear() != "" {
		return true
	}
	return slices.ContainsFunc(v.Needing(svc.Id), func(o *api.Service) bool {
		return spec.ServiceID(o.Stack, o.Spec.GetPlacement().GetNear()) == svc.Id
	})
}
