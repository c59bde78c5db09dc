package endpoints

import (
	"maps"
	"slices"

	"orch/engine/api"
)

// roleEnds tracks in which namespaces connections may have outlasted their role. For example, the clients of
// "primary.db" are still connected to the former primary after a failover. Package dataplane searches those namespaces
// and resets the connections.
type roleEnds struct {
	allowed map[string][]string       // the targets that connections may have, by the virtual address of a role
	watched map[string]*api.Namespace // those with such addresses whose rules are up to date, by task
	pending map[string]bool           // tasks whose namespaces have to be searched
}

// allowedTargets returns the addresses that open connections may lead to, by the virtual address of a role. Unlike the
// targets for new connections, they include unreachable holders, whose agent may only be restarting.
func (t *table) allowedTargets(node string, local map[string]Local) map[string][]string {
	all := map[string][]string{}
	for _, v := range t.roleVirtuals(node, local) {
		all[v.address] = t.answering(v.network, slices.Concat(v.active, v.unreachable))
	}
	return all
}

// allow is called before rules are written, so that a search in progress spares the connections to new holders. It
// returns the virtual addresses that have lost a target.
func (r *roleEnds) allow(allowed map[string][]string) (shrunk map[string]bool) {
	shrunk = map[string]bool{}
	for virtual, targets := range r.allowed {
		isGone := func(target string) bool { return !slices.Contains(allowed[virtual], target) }
		shrunk[virtual] = slices.ContainsFunc(targets, isGone)
	}
	r.allowed = allowed
	return shrunk
}

// written is called afterward, when no further connection can reach a former holder. A namespace that wasn't watched
// is searched in any case, as it may have missed changes, for example while no agent was running.
func (r *roleEnds) written(namespaces []*api.Namespace, settled, shrunk map[string]bool) {
	before := r.watched
	r.watched = map[string]*api.Namespace{}
	if r.pending == nil {
		r.pending = map[string]bool{}
	}
	if len(r.allowed) == 0 {
		return
	}
	for _, n := range namespaces {
		for _, v := range n.Virtuals {
			if !r.isRole(v) || !settled[n.Task] {
				continue
			}
			r.watched[n.Task] = n
			wasWatched := before[n.Task] != nil
			if !wasWatched || shrunk[v.Address] {
				r.pending[n.Task] = true
			}
		}
	}
}

func (r *roleEnds) isRole(v *api.Virtual) bool {
	_, isRole := r.allowed[v.Address]
	return isRole
}

// take returns the namespaces that are pending or in again, with only the virtual addresses of roles.
func (r *roleEnds) take(again map[string]bool) (all []*api.Namespace) {
	for task, n := range r.watched {
		if r.pending[task] || again[task] {
			var roles []*api.Virtual
			for _, v := range n.Virtuals {
				if r.isRole(v) {
					roles = append(roles, v)
				}
			}
			all = append(all, &api.Namespace{Task: task, Path: n.Path, Virtuals: roles})
		}
	}
	clear(r.pending)
	return all
}

// RolesChanged returns a channel that has a value when AfterRoles may return namespaces.
func (p *Controller) RolesChanged() <-chan struct{} { return p.rolesChanged.C() }

// AfterRoles returns the namespaces to search for connections to former holders of roles, each with only the virtual
// addresses of roles. A change is returned once, so the caller passes the ids of the tasks whose search has failed in
// again to get their namespaces once more.
func (p *Controller) AfterRoles(again map[string]bool) []*api.Namespace {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.roleEnds.take(again)
}

// HasRole reports whether connections through the virtual address of a role may lead to a task's address.
func (p *Controller) HasRole(virtual, target string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Contains(p.roleEnds.allowed[virtual], target)
}

// SetConnected tells the controller whether the node has a session with the engine.
func (p *Controller) SetConnected(is bool) {
	p.isConnected.Store(is)
	p.doubtsChanged.Set()
}

// DoubtsChanged returns a channel that has a value when the result of Doubted may have changed.
func (p *Controller) DoubtsChanged() <-chan struct{} { return p.doubtsChanged.C() }

// Doubted returns the addresses of the holders of roles for which the engine can't vouch, because it doesn't hear from
// their node, or this node doesn't hear from it. The keys are the paths of namespaces that can reach them.
func (p *Controller) Doubted() map[string][]string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.table.doubted(p.Node, p.local, p.isConnected.Load())
}

func (t *table) doubted(node string, local map[string]Local, isConnected bool) map[string][]string {
	all := map[string][]string{}
	for _, v := range t.roleVirtuals(node, local) {
		from := slices.IndexFunc(t.byNode[node], func(e *api.Endpoint) bool {
			return e.Addresses[v.network] != "" && local[e.TaskId].Namespace != ""
		})
		if from < 0 {
			continue // no task here is on the network, so none has connections to the role
		}
		path := local[t.byNode[node][from].TaskId].Namespace
		for _, e := range slices.Concat(v.active, v.unreachable) {
			isDoubted := !isConnected || e.Unreachable || t.nodes[e.NodeId].GetSuspect()
			if a := e.Addresses[v.network]; a != "" && e.NodeId != node && isDoubted {
				all[path] = append(all[path], a)
			}
		}
	}
	return all
}

// SetSilent records which of the addresses from Doubted don't answer probes. The virtual addresses of roles stop
// leading there, and their open connections are reset.
func (p *Controller) SetSilent(addresses map[string]bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !maps.Equal(p.table.silent, addresses) {
		p.table.silent = addresses
		p.dirty.Set()
	}
}
