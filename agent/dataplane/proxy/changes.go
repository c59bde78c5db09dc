package proxy

import (
	"bytes"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// routeKey identifies the routes for the same requests. There may be several, as when two stopped stacks declare them.
type routeKey struct {
	hostIP, protocol string
	port             uint32
	host, path       string // of the rule
}

func keyOf(r *api.Route) routeKey {
	return routeKey{r.HostIp, r.Protocol, r.Port, r.Rule.GetHost(), r.Rule.GetPath()}
}

// keyOnly returns a route that only has what identifies r.
func keyOnly(r *api.Route) *api.Route {
	key := &api.Route{HostIp: r.HostIp, Protocol: r.Protocol, Port: r.Port}
	if r.Rule != nil {
		key.Rule = &api.Rule{Host: r.Rule.Host, Path: r.Rule.Path}
	}
	return key
}

// changes returns the request that changes from into to. Without from, it has all of to. Most
// changes concern one service of many.
func changes(from, to *api.Published) *api.PublishRequest {
	if from == nil {
		return &api.PublishRequest{
			Full: true, Routes: to.Routes, Nodes: to.Nodes, Certificates: to.Certificates, Draining: to.Draining,
			TrustedProxies: to.TrustedProxies, TicketKeysChanged: true, TicketKeys: to.TicketKeys,
			ReachableChanged: true, Reachable: to.Reachable, ForwardedChanged: true, Forwarded: to.Forwarded,
			DnsPorts: to.DnsPorts,
		}
	}
	q := &api.PublishRequest{TrustedProxies: to.TrustedProxies, Draining: to.Draining, DnsPorts: to.DnsPorts}
	q.Routes, q.Removed = diffRoutes(from.Routes, to.Routes)
	q.Certificates, q.RemovedCertificates = diffCertificates(from.Certificates, to.Certificates)
	if !slices.EqualFunc(from.Nodes, to.Nodes, func(a, b *api.RelayNode) bool { return proto.Equal(a, b) }) {
		q.Nodes = to.Nodes
	}
	if !slices.EqualFunc(from.Reachable, to.Reachable, func(a, b *api.RelayTask) bool { return proto.Equal(a, b) }) {
		q.ReachableChanged, q.Reachable = true, to.Reachable
	}
	if !slices.Equal(from.Forwarded, to.Forwarded) {
		q.ForwardedChanged, q.Forwarded = true, to.Forwarded
	}
	if !slices.EqualFunc(from.TicketKeys, to.TicketKeys, bytes.Equal) {
		q.TicketKeysChanged, q.TicketKeys = true, to.TicketKeys
	}
	return q
}

// diffRoutes returns the routes that are new or have changed, and the keys of those that are gone. Routes with the same
// key are replaced together.
func diffRoutes(from, to []*api.Route) (changed, gone []*api.Route) {
	before, after := routesByKey(from), routesByKey(to)
	isEqual := func(a, b *api.Route) bool { return proto.Equal(a, b) }
	for _, r := range to {
		if key := keyOf(r); !slices.EqualFunc(before[key], after[key], isEqual) {
			changed = append(changed, r)
		}
	}
	for _, r := range from {
		if after[keyOf(r)] == nil {
			gone = append(gone, keyOnly(r))
		}
	}
	return changed, gone
}

func routesByKey(routes []*api.Route) map[routeKey][]*api.Route {
	byKey := make(map[routeKey][]*api.Route, len(routes))
	for _, r := range routes {
		byKey[keyOf(r)] = append(byKey[keyOf(r)], r)
	}
	return byKey
}

// diffCertificates returns the certificates that are new or have changed, and the names of those that are gone.
func diffCertificates(from, to []*api.NameCertificate) (changed []*api.NameCertificate, gone []string) {
	unmatched := make(map[string]*api.NameCertificate, len(from))
	for _, c := range from {
		unmatched[c.Name] = c
	}
	for _, c := range to {
		if before := unmatched[c.Name]; before != c && !proto.Equal(before, c) {
			changed = append(changed, c)
		}
		delete(unmatched, c.Name)
	}
	return changed, slices.Sorted(maps.Keys(unmatched))
}

// applyChanges applies changes to from, and returns the result.
func applyChanges(from *api.Published, q *api.PublishRequest) *api.Published {
	to := &api.Published{
		Nodes: q.Nodes, Reachable: q.Reachable, Forwarded: q.Forwarded, TrustedProxies: q.TrustedProxies,
		TicketKeys: q.TicketKeys, Draining: q.Draining, DnsPorts: q.DnsPorts,
	}
	if from == nil || q.Full {
		to.Routes, to.Certificates = q.Routes, q.Certificates
		return to
	}
	to.Certificates = patchCertificates(from.Certificates, q)
	to.Routes = patchRoutes(from.Routes, q)
	if len(q.Nodes) == 0 {
		to.Nodes = from.Nodes
	}
	if !q.ReachableChanged {
		to.Reachable = from.Reachable
	}
	if !q.ForwardedChanged {
		to.Forwarded = from.Forwarded
	}
	if !q.TicketKeysChanged {
		to.TicketKeys = from.TicketKeys
	}
	return to
}

// patchRoutes applies the changes of routes. The others keep their pointers, by which the ingress knows to skip them.
func patchRoutes(from []*api.Route, q *api.PublishRequest) []*api.Route {
	isOutdated := map[routeKey]bool{}
	for _, r := range slices.Concat(q.Routes, q.Removed) {
		isOutdated[keyOf(r)] = true
	}
	var unchanged []*api.Route
	for _, r := range from {
		if !isOutdated[keyOf(r)] {
			unchanged = append(unchanged, r)
		}
	}
	return append(unchanged, q.Routes...)
}

// patchCertificates is patchRoutes for certificates.
func patchCertificates(from []*api.NameCertificate, q *api.PublishRequest) []*api.NameCertificate {
	if len(q.Certificates) == 0 && len(q.RemovedCertificates) == 0 {
		return from
	}
	isOutdated := map[string]bool{}
	for _, name := range q.RemovedCertificates {
		isOutdated[name] = true
	}
	for _, c := range q.Certificates {
		isOutdated[c.Name] = true
	}
	unchanged := slices.DeleteFunc(slices.Clone(from), func(c *api.NameCertificate) bool { return isOutdated[c.Name] })
	return append(unchanged, q.Certificates...)
}
