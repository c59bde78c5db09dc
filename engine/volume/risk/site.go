package risk

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// site is a route or a published port.
type site struct {
	name string
	pins []*pin // of its own service, and of all that it needs; the nearest first
}

// pin says that a service can only run on one node.
type pin struct {
	svc  *api.Service
	node *api.Node
	rows []*api.Volume // empty if only its constraints keep it there
}

// nodes returns the sorted names of the nodes without any one of which the site is down.
func (s site) nodes() (names []string) {
	for _, p := range s.pins {
		names = append(names, p.node.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// sitesOf returns the sites of a stack, or of all stacks for "".
func sitesOf(v state.View, stack string) (all []site) {
	services := v.ServicesOf(stack)
	if stack == "" {
		services = v.Services()
	}
	finder := pinFinder{view: v, nodes: v.Nodes(), known: map[string]*pin{}}
	for _, svc := range services {
		if v.Idle(svc) {
			continue
		}
		for _, route := range svc.Spec.Routes {
			if isServedByRival(v, svc, route) {
				continue
			}
			entries := []*api.Service{svc}
			if auth := v.Service(spec.ServiceID(svc.Stack, route.ForwardAuth.GetService())); auth != nil {
				entries = append(entries, auth)
			}
			all = append(all, site{route.Host + strings.TrimSuffix(route.Path, "/"), finder.pinsBehind(entries...)})
		}
		for _, port := range svc.Spec.Ports {
			if port.Publish > 0 {
				all = append(all, site{fmt.Sprintf("%s on port %d", svc.Id, port.Publish), finder.pinsBehind(svc)})
			}
		}
	}
	return all
}

// isServedByRival reports whether another stack gets the requests of a route, as after a takeover.
func isServedByRival(v state.View, svc *api.Service, route *api.RouteSpec) bool {
	for _, rival := range v.Rivals(svc, route) {
		if rival.Serves && spec.NameClashes(route, route.Host, rival.Route) {
			return true
		}
	}
	return false
}

// pinFinder examines each service once, although many sites may need it.
type pinFinder struct {
	view  state.View
	nodes []*api.Node
	known map[string]*pin // by the id of the service; nil if it has a choice of nodes
}

// pinsBehind returns the pins of some services, and of all that they need.
func (f pinFinder) pinsBehind(entries ...*api.Service) (all []*pin) {
	services := slices.Clone(entries)
	for _, svc := range entries {
		services = append(services, f.view.AllNeeds(svc)...)
	}
	for _, svc := range services {
		if _, isKnown := f.known[svc.Id]; !isKnown {
			f.known[svc.Id] = f.pinOf(svc)
		}
		if p := f.known[svc.Id]; p != nil && !slices.Contains(all, p) {
			all = append(all, p)
		}
	}
	return all
}

// pinOf returns the pin of a service, or nil if it can do without any one node.
func (f pinFinder) pinOf(svc *api.Service) *pin {
	v := f.view
	// A site needs the database behind its migration, but not the node on which that job has run.
	if svc.Spec.Mode == api.ModeJob || v.Idle(svc) {
		return nil
	}
	p := &pin{svc: svc, rows: preferNodesUp(v, rowsUsedBy(v, svc))}
	if len(p.rows) > 0 {
		p.node = onlyNodeWith(v, p.rows)
	} else {
		p.node = onlyNodeFitting(f.nodes, svc)
	}
	if p.node == nil {
		return nil
	}
	return p
}

func rowsUsedBy(v state.View, svc *api.Service) (rows []*api.Volume) {
	isOwn := func(slot string) bool { return strings.HasPrefix(slot, svc.Id+".") }
	for _, row := range v.VolumesOf(svc.Stack) {
		if slices.ContainsFunc(row.Slots, isOwn) && slices.ContainsFunc(v.VolumeUsers(row), isOwn) {
			rows = append(rows, row)
		}
	}
	return rows
}

// preferNodesUp leaves out the rows on nodes that are down, unless those are all. A service whose other replicas are
// down depends on its last one.
func preferNodesUp(v state.View, rows []*api.Volume) (up []*api.Volume) {
	for _, row := range rows {
		if v.Node(row.NodeId).GetStatus() == api.NodeUp {
			up = append(up, row)
		}
	}
	if len(up) == 0 {
		return rows
	}
	return up
}

// onlyNodeWith returns the node that has all of some rows, or nil.
func onlyNodeWith(v state.View, rows []*api.Volume) *api.Node {
	for _, row := range rows {
		if row.NodeId != rows[0].NodeId {
			return nil
		}
	}
	return v.Node(rows[0].NodeId)
}

// onlyNodeFitting returns the node that meets a service's constraints if no other one does, or else nil.
func onlyNodeFitting(nodes []*api.Node, svc *api.Service) (only *api.Node) {
	var constraints []spec.Constraint // spec.Fits would parse them again for each node
	for _, text := range svc.Spec.GetPlacement().GetConstraints() {
		c, err := spec.ParseConstraint(text)
		if err != nil {
			return nil // no node meets it
		}
		constraints = append(constraints, c)
	}
	for _, n := range nodes {
		excludesNode := func(c spec.Constraint) bool { return !c.Holds(n) }
		if slices.ContainsFunc(constraints, excludesNode) {
			continue
		}
		if only != nil {
			return nil
		}
		only = n
	}
	return only
}
