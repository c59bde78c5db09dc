package dispatch

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// This file is the first step of a round of the feed (feed.go): it finds out which rows of the endpoint table a change
// of the state affects. It builds and sends nothing.
//   - To touch a row is to mark it, so that refresh reads it from the view at the end of the round. Touching too much
//     only costs traffic, but a row that isn't touched stays outdated on all nodes.
//   - A listing has the rows of one service and its tasks. To enter it in a topic is to have all nodes that subscribe
//     to the topic get these rows. A part holds the listings of one topic.
//
// For example, when web.1#3 becomes ready, note touches its row in the listing of shop/web. That listing is in the
// topic of web's network, so all nodes with a task on that network get the new row.

// note records what a change of the state means for the table and for the needs of nodes.
func (f *feed) note(d state.Delta) {
	switch r := rowOf(d).(type) {
	case *api.Task:
		before, after := sides[*api.Task](d)
		if changesEndpoint(before, after) {
			f.touchTask(r)
		}
		f.noteNeeds(before, after)
	case *api.Service:
		before, after := sides[*api.Service](d)
		f.noteService(r.Id, before, after)
	case *api.Rollout:
		before, after := sides[*api.Rollout](d)
		// The service's row says which share of the requests is sent or mirrored to the new version.
		if !state.TrafficOf(after).Equal(state.TrafficOf(before)) {
			f.touchService(r.ServiceId)
		}
	case *api.Stack:
		before, after := sides[*api.Stack](d)
		// Stopping a stack closes its published ports, and taking over another stack's route changes who serves it.
		if before.GetStopped() != after.GetStopped() || !maps.Equal(before.GetTakenOver(), after.GetTakenOver()) {
			for _, svc := range f.view.ServicesOf(r.Name) {
				f.touchService(svc.Id)
			}
		}
	case *api.Release:
		if isCreatedOrDeleted(d) { // the stack may refer to other stacks now, so stackTopics has to look again
			delete(f.referred, r.Stack) // its cache
		}
	case *api.Network:
		if isCreatedOrDeleted(d) { // otherwise, only another address was assigned
			f.touch(networksListing, row{networkRow, r.Id})
		}
	case *api.Certificate:
		f.touch(routingListing, row{certificateRow, r.Name})
	case *api.RouteSettings, *api.TicketKeys:
		f.touch(routingListing, row{kind: routingRow})
	case *api.Node:
		// The node needs another variant of the rows if it starts or stops serving routes, is upgraded, or is drained.
		if s := f.subscribers[r.Id]; s != nil && s.edge != edgeOf(r) {
			f.scheduleFullUpdate(s)
		}
	}
}

// changesEndpoint reports whether the change of a task may affect its row of the table. Either side may be nil.
func changesEndpoint(before, after *api.Task) bool {
	wasListed, isListed := state.Listed(before), state.Listed(after)
	// Apply usually gives a task a new epoch when its row of the table changes. But once its service has lost its
	// ports, a task leaves the table without one.
	if wasListed != isListed {
		return true
	}
	if !isListed {
		return false
	}
	// Nor does a task get a new epoch for being slow, which means that its health checks time out. A slow task's row
	// also has more fields (see endpointOf), so any change counts while it is slow.
	return before.Epoch != after.Epoch || state.IsSlow(before) || state.IsSlow(after)
}

// noteNeeds records the topics that a node lacks for a task that was just placed on it, or has a new revision.
func (f *feed) noteNeeds(before, after *api.Task) {
	s := f.subscribers[after.GetNodeId()]
	if s == nil {
		return // the task was deleted or has no node yet, or its node will get a full update when it connects
	}
	if before.GetNodeId() == after.NodeId && before.GetRevision() == after.Revision {
		return // neither has happened; a revision that changes is replaced, so comparing pointers is enough
	}
	for _, t := range f.neededBy(after) {
		if !s.topics[t] {
			s.lacks = append(s.lacks, t)
			f.due[s] = true
		}
	}
}

// noteService records the change of a service. Either side may be nil.
func (f *feed) noteService(id string, before, after *api.Service) {
	if after == nil {
		f.deleted = append(f.deleted, id) // its listing has to stay until the removal of its rows is sent
	} else if isListed(after) {
		f.enterService(after)
	}
	// After enterService, because only a row with a listing can be touched. A service that is no longer listed keeps
	// its listing, and touching its row sends the removal.
	if changesServiceRow(before, after) {
		f.touchService(id)
	}
	// The rows of its tasks depend on this setting, too: see endpointOf.
	if before.GetSpec().GetServeUnready() != after.GetSpec().GetServeUnready() {
		for _, t := range f.view.TasksOf(id) {
			if state.Listed(t) {
				f.touch(id, row{taskRow, t.Id})
			}
		}
	}
}

// changesServiceRow reports whether anything has changed that assigner.service builds a service's row from. Specs are
// compared as pointers, because a spec that changes is replaced.
// Addresses are only ever added, so their number shows a change.
func changesServiceRow(before, after *api.Service) bool {
	return before.GetSpec() != after.GetSpec() ||
		before.GetRemoved() != after.GetRemoved() ||
		len(before.GetAddresses()) != len(after.GetAddresses()) ||
		!slices.EqualFunc(state.ServedRoles(before), state.ServedRoles(after), isSameRole) ||
		!maps.Equal(before.GetNamedSince(), after.GetNamedSince()) ||
		state.IsAsleep(before) != state.IsAsleep(after) ||
		(state.Replicas(before) == 0) != (state.Replicas(after) == 0)
}

// rowOf returns the row of a change: the new one, or the old one if it was deleted.
func rowOf(d state.Delta) any { return cmp.Or(d.After, d.Before) }

func isCreatedOrDeleted(d state.Delta) bool { return d.Before == nil || d.After == nil }

func isSameRole(a, b *api.ServiceRole) bool { return proto.Equal(a, b) }

// sides returns a row before and after a change. before is nil for a new row, after for a deleted one.
func sides[T any](d state.Delta) (before, after T) {
	before, _ = d.Before.(T)
	after, _ = d.After.(T)
	return before, after
}

// enter adds a service to topics. It leaves them only when it is deleted, so no node keeps rows that aren't updated.
func (f *feed) enter(service string, topics []topic) {
	l := f.listings[service]
	if l == nil {
		l = &listing{cells: map[string]*cell{}}
		f.listings[service] = l
	}
	for _, t := range topics {
		p := f.part(t)
		if slices.Contains(l.parts, p) {
			continue
		}
		l.parts = append(l.parts, p)
		p.listings[service] = l
		p.sum += l.sum        // the topic's stamp covers these rows from now on
		if len(l.cells) > 0 { // the topic's subscribers need the rows that the service already has
			f.entered = append(f.entered, entry{l, p})
		}
	}
}

// enterService adds a service to its topics. Nodes that serve its routes also need the services that these name as
// forward_auth. Those may not exist yet, or be deleted and declared again, so authServices remembers them until the
// feed starts over.
func (f *feed) enterService(svc *api.Service) {
	edge := []topic{{kind: edgeTopic}}
	f.enter(svc.Id, topicsOf(svc))
	if f.authServices[svc.Id] {
		f.enter(svc.Id, edge)
	}
	// StableSpec is the spec from the last successful rollout, which a rollback returns to.
	for _, id := range append(spec.AuthServices(svc.Stack, svc.Spec), spec.AuthServices(svc.Stack, svc.StableSpec)...) {
		f.authServices[id] = true
		if f.listings[id] != nil {
			f.enter(id, edge)
		}
	}
}

// entry is a listing that was added to a part.
type entry struct {
	listing *listing
	part    *part
}

// forgetDeleted removes deleted services from their topics once their rows are gone, unless they were declared again.
func (f *feed) forgetDeleted() {
	stillListed := f.deleted[:0]
	for _, id := range f.deleted {
		l := f.listings[id]
		if l == nil || f.view.Service(id) != nil {
			continue
		}
		if len(l.cells) > 0 {
			stillListed = append(stillListed, id)
			continue
		}
		for _, p := range l.parts {
			delete(p.listings, id)
			f.dropIfUnused(p)
		}
		delete(f.listings, id)
	}
	f.deleted = stillListed
}

// touchTask records that the row of a task has changed.
func (f *feed) touchTask(t *api.Task) {
	// A job has no addresses of its own, so only its tasks tell which networks' topics it belongs to.
	f.enter(t.ServiceId, privateTopics(t.ServiceId, t.Addresses))
	f.touch(t.ServiceId, row{taskRow, t.Id})
}

func (f *feed) touchService(id string) { f.touch(id, row{serviceRow, id}) }

// touch records that a row of a listing has changed, if there is such a listing.
func (f *feed) touch(name string, r row) {
	if l := f.listings[name]; l != nil {
		f.touched[r] = l
	}
}

// restart forgets the table, and lists all rows of the view again. That is needed when the feed starts, and when it has
// missed changes.
func (f *feed) restart() {
	v := f.view
	f.epoch = v.Index()
	// f.deleted can stay, because forgetDeleted drops the ids that have no listing.
	f.parts = map[topic]*part{}
	f.listings = map[string]*listing{}
	f.referred = map[string][]topic{}
	f.authServices = map[string]bool{}
	f.touched = map[row]*listing{}
	f.entered = nil
	for _, s := range f.subscribers {
		s.topics = nil // their parts are gone, so dropTopics must not look for them
		f.scheduleFullUpdate(s)
	}

	f.enter(networksListing, []topic{{kind: clusterTopic}})
	for _, n := range v.Networks() {
		f.touch(networksListing, row{networkRow, n.Id})
	}
	f.enter(routingListing, []topic{{kind: edgeTopic}})
	f.touch(routingListing, row{kind: routingRow})
	for _, c := range v.Certificates() {
		f.touch(routingListing, row{certificateRow, c.Name})
	}
	for _, svc := range v.Services() {
		if isListed(svc) {
			f.enterService(svc)
			f.touchService(svc.Id)
		}
	}
	for _, t := range v.Tasks() {
		if state.Listed(t) {
			f.touchTask(t)
		}
	}
}
