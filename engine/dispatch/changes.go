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

// note records what a change of the state means for the table and for the needs of nodes.
func (f *feed) note(d state.Delta) {
	switch r := cmp.Or(d.After, d.Before).(type) {
	case *api.Task:
		before, after := sides[*api.Task](d)
		// Once its service has lost its ports, a task leaves the table without a new epoch. Nor has a slow one any.
		if was, is := state.Listed(before), state.Listed(after); was != is ||
			is && (before.Epoch != after.Epoch || state.IsSlow(before) || state.IsSlow(after)) {
			f.enter(r.ServiceId, privateTopics(r.ServiceId, r.Addresses)) // jobs have no addresses of their own
			f.touch(r.ServiceId, row{taskRow, r.Id})
		}
		s := f.subscribers[after.GetNodeId()]
		if s != nil && (before.GetNodeId() != after.NodeId || before.GetRevision() != after.Revision) {
			for _, t := range f.neededBy(after) {
				if !s.topics[t] {
					s.lacks, f.due[s] = append(s.lacks, t), true
				}
			}
		}
	case *api.Service:
		before, after := sides[*api.Service](d)
		if after == nil {
			f.deleted = append(f.deleted, r.Id)
		} else if listed(after) {
			f.enterService(after)
		}
		if before.GetSpec() != after.GetSpec() || before.GetRemoved() != after.GetRemoved() ||
			len(before.GetAddresses()) != len(after.GetAddresses()) ||
			!slices.EqualFunc(state.ServedRoles(before), state.ServedRoles(after), isSameRole) ||
			!maps.Equal(before.GetNamedSince(), after.GetNamedSince()) ||
			state.IsAsleep(before) != state.IsAsleep(after) ||
			(state.Replicas(before) == 0) != (state.Replicas(after) == 0) {
			f.touchService(r.Id)
		}
		if before.GetSpec().GetServeUnready() != after.GetSpec().GetServeUnready() {
			for _, t := range f.view.TasksOf(r.Id) {
				if state.Listed(t) {
					f.touch(r.Id, row{taskRow, t.Id})
				}
			}
		}
	case *api.Rollout:
		if before, after := sides[*api.Rollout](d); !state.TrafficOf(after).Equal(state.TrafficOf(before)) {
			f.touchService(r.ServiceId)
		}
	case *api.Stack:
		before, after := sides[*api.Stack](d)
		if before.GetStopped() != after.GetStopped() || !maps.Equal(before.GetTakenOver(), after.GetTakenOver()) {
			for _, svc := range f.view.ServicesOf(r.Name) {
				f.touchService(svc.Id)
			}
		}
	case *api.Release:
		if d.Before == nil || d.After == nil {
			delete(f.referred, r.Stack)
		}
	case *api.Network:
		if d.Before == nil || d.After == nil { // else only another address was assigned
			f.touch(networksListing, row{networkRow, r.Id})
		}
	case *api.Certificate:
		f.touch(routingListing, row{certificateRow, r.Name})
	case *api.RouteSettings, *api.TicketKeys:
		f.touch(routingListing, row{kind: routingRow})
	case *api.Node:
		if s := f.subscribers[r.Id]; s != nil && s.edge != edgeOf(r) {
			s.full, f.due[s] = true, true
		}
	}
}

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
		if p := f.part(t); !slices.Contains(l.parts, p) {
			l.parts, p.listings[service], p.sum = append(l.parts, p), l, p.sum+l.sum
			if len(l.cells) > 0 {
				f.entered = append(f.entered, entry{l, p})
			}
		}
	}
}

// enterService adds a service to its topics, and the services of its routes' forward_auth to that of the routes. Those
// may not exist yet, or be deleted and declared again, so authServices remembers them until the feed starts over.
func (f *feed) enterService(svc *api.Service) {
	edge := []topic{{kind: edgeTopic}}
	if f.enter(svc.Id, topicsOf(svc)); f.authServices[svc.Id] {
		f.enter(svc.Id, edge)
	}
	for _, id := range append(spec.AuthServices(svc.Stack, svc.Spec), spec.AuthServices(svc.Stack, svc.StableSpec)...) {
		if f.authServices[id] = true; f.listings[id] != nil {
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
	f.deleted = slices.DeleteFunc(f.deleted, func(id string) bool {
		l := f.listings[id]
		if l == nil || f.view.Service(id) != nil {
			return true
		}
		if len(l.cells) > 0 {
			return false
		}
		for _, p := range l.parts {
			delete(p.listings, id)
			f.release(p)
		}
		delete(f.listings, id)
		return true
	})
}

func (f *feed) touchService(id string) { f.touch(id, row{serviceRow, id}) }

// touch records that a row of a listing has changed, if there is such a listing.
func (f *feed) touch(name string, r row) {
	if l := f.listings[name]; l != nil {
		f.touched[r] = l
	}
}

// restart forgets the table, and lists all rows of the view again.
func (f *feed) restart() {
	v := f.view
	f.epoch, f.parts, f.listings, f.referred = v.Index(), map[topic]*part{}, map[string]*listing{}, map[string][]topic{}
	f.touched, f.entered, f.authServices = map[row]*listing{}, nil, map[string]bool{}
	for _, s := range f.subscribers {
		s.topics, s.full, f.due[s] = nil, true, true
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
		if listed(svc) {
			f.enterService(svc)
			f.touchService(svc.Id)
		}
	}
	for _, t := range v.Tasks() {
		if state.Listed(t) {
			f.enter(t.ServiceId, privateTopics(t.ServiceId, t.Addresses))
			f.touch(t.ServiceId, row{taskRow, t.Id})
		}
	}
}
