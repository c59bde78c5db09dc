package state

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// A network belongs to the stack that declares it. Services of other stacks refer to it by its id, STACK/NETWORK, and
// may join it in two cases: it is declared as shared, or both stacks give it the same Compose name. That is the name
// that the network would have under Docker Compose, where any project can join it as an external network.
//
// As long as another stack uses a network, its owner can neither remove it nor take that access away.

// LeaveFirst is the way out when a network can't go, or can't stop being shared.
const LeaveFirst = "remove these services, or release their stacks without the network, first"

// JoinProblem returns why a stack can't join the network of another one as it declares it, and what to do about it, or
// "" if it can.
func (v View) JoinProblem(joined *api.NetworkSpec) string {
	stack, name := spec.SplitServiceID(joined.Name)
	st, n := v.Stack(stack), v.Network(joined.Name)
	switch {
	case st == nil || st.Removed:
		return fmt.Sprintf("there is no stack %q: deploy it first", stack)
	case n == nil:
		var shared []string
		for _, o := range v.NetworksOf(stack) {
			if o.Spec.GetShared() {
				shared = append(shared, o.Id)
			}
		}
		if len(shared) == 0 {
			return fmt.Sprintf("stack %q has no shared network: declare network(%q, shared = True) there", stack, name)
		}
		return fmt.Sprintf("stack %q has no network %q; it shares %s", stack, name, strings.Join(shared, ", "))
	}
	joinsByComposeName := joined.ComposeName != "" && joined.ComposeName == n.Spec.GetComposeName()
	if !n.Spec.GetShared() && !joinsByComposeName {
		return fmt.Sprintf("stack %q doesn't share it: declare network(%q, shared = True) there", stack, name)
	}
	return ""
}

// StillUsed describes the networks that other stacks use, and would lose if a stack only had the networks next. It
// returns "" if there are none.
func (v View) StillUsed(stack string, next []*api.NetworkSpec) string {
	var all []string
	for _, n := range v.NetworksOf(stack) {
		// If a network isn't shared, others can only have joined it by its Compose name, so keeping that is enough. A
		// shared one has to stay shared, because its users needn't know that name.
		keepsComposeName := !n.Spec.Shared && composeName(next, n.Spec.Name) == n.Spec.ComposeName
		if shares(next, n.Spec.Name) || keepsComposeName {
			continue
		}
		if users := v.UsersElsewhere(n); len(users) > 0 {
			all = append(all, fmt.Sprintf("network %q is used by %s", n.Id, strings.Join(users, ", ")))
		}
	}
	return strings.Join(all, "; ")
}

func shares(networks []*api.NetworkSpec, name string) bool {
	return slices.ContainsFunc(networks, func(n *api.NetworkSpec) bool { return n.Name == name && n.Shared })
}

// composeName returns the name under Compose that a stack gives one of its networks, or "".
func composeName(networks []*api.NetworkSpec, name string) string {
	if n := spec.Find(networks, name); n != nil && !n.External {
		return n.ComposeName
	}
	return ""
}

// UsersElsewhere returns the ids of the services of other stacks that are on a network, or will be, or may be rolled
// back to it, sorted. It also lists those stacks' consoles on the network.
func (v View) UsersElsewhere(n *api.Network) (ids []string) {
	if !n.Spec.GetShared() && n.Spec.GetComposeName() == "" {
		return nil // no other stack can have joined it
	}
	// Only other stacks refer to the network by its id. Its own stack uses the name.
	joinsByID := func(s *api.ServiceSpec) bool { return slices.Contains(s.GetTask().GetNetworks(), n.Id) }
	isAttachedByID := func(t *api.Task) bool { return Live(t) && t.Addresses[n.Id] != "" }
	for _, svc := range v.Services() {
		if svc.Stack == n.Stack {
			continue
		}
		declares := !svc.Removed && (joinsByID(svc.Spec) || joinsByID(svc.StableSpec))
		if declares || slices.ContainsFunc(v.TasksOf(svc.Id), isAttachedByID) {
			ids = append(ids, svc.Id)
		}
	}
	for _, t := range v.Consoles() {
		if isAttachedByID(t) {
			ids = append(ids, t.Id)
		}
	}
	// A release that is queued or in progress may not have changed its services yet.
	for _, r := range v.OpenReleases() {
		if r.Stack == n.Stack || v.Stack(r.Stack).GetRemoved() {
			continue
		}
		for _, s := range r.Spec.GetServices() {
			if joinsByID(s) {
				ids = append(ids, spec.ServiceID(r.Stack, s.Name))
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// updateSharing records which of a stack's networks are shared, and their Compose names, as a release declares them. A
// network that other stacks use stays shared, and its Compose name may change but isn't cleared. StillUsed refuses a
// new release that would lock them out, but the return to the stable release after a failure can't be refused.
func (w *writer) updateSharing(stack string, declared []*api.NetworkSpec) {
	for _, old := range w.NetworksOf(stack) {
		shared := shares(declared, old.Spec.Name)
		name := composeName(declared, old.Spec.Name)
		if old.Spec.Shared && !shared && len(w.UsersElsewhere(old)) > 0 {
			shared = true
		}
		if old.Spec.ComposeName != "" && name == "" && len(w.UsersElsewhere(old)) > 0 {
			name = old.Spec.ComposeName
		}
		if shared == old.Spec.Shared && name == old.Spec.ComposeName {
			continue
		}
		n := proto.CloneOf(old)
		n.Spec.Shared, n.Spec.ComposeName = shared, name
		w.put(networkTable, n)
	}
}

// localName returns the name by which a stack's services refer to a network.
func localName(stack string, n *api.Network) string {
	if n.Stack == stack {
		return n.Spec.Name
	}
	return n.Id
}
