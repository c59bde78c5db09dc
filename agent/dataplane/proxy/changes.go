package proxy

import (
	"bytes"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// routeKey identifies a route.
type routeKey struct {
	hostIP, protocol string
	port             uint32
	host, path       string // of the rule
}

func keyOf(r *api.Route) routeKey {
	return routeKey{r.HostIp, r.Protocol, r.Port, r.Rule.GetHost(), r.Rule.GetPath()}
}

// removed returns a route that only has what identifies r.
func removed(r *api.Route) *api.Route {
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
	before := make(map[routeKey]*api.Route, len(from.Routes))
	for _, r := range from.Routes {
		before[keyOf(r)] = r
	}
	for _, r := range to.Routes {
		if !proto.Equal(before[keyOf(r)], r) {
			q.Routes = append(q.Routes, r)
		}
		delete(before, keyOf(r))
	}
	for _, r := range from.Routes {
		if before[keyOf(r)] != nil {
			q.Removed = append(q.Removed, removed(r))
		}
	}
	had := make(map[string]*api.NameCertificate, len(from.Certificates))
	for _, c := range from.Certificates {
		had[c.Name] = c
	}
	for _, c := range to.Certificates {
		if before := had[c.Name]; before != c && !proto.Equal(before, c) {
			q.Certificates = append(q.Certificates, c)
		}
		delete(had, c.Name)
	}
	q.RemovedCertificates = slices.Sorted(maps.Keys(had))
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

// follow applies changes to from, and returns the result.
func follow(from *api.Published, q *api.PublishRequest) *api.Published {
	to := &api.Published{
		Nodes: q.Nodes, Reachable: q.Reachable, Forwarded: q.Forwarded, TrustedProxies: q.TrustedProxies,
		TicketKeys: q.TicketKeys, Draining: q.Draining, DnsPorts: q.DnsPorts,
	}
	if from == nil || q.Full {
		to.Routes, to.Certificates = q.Routes, q.Certificates
		return to
	}
	to.Certificates = from.Certificates
	if len(q.Certificates)+len(q.RemovedCertificates) > 0 {
		gone := map[string]bool{}
		for _, name := range q.RemovedCertificates {
			gone[name] = true
		}
		for _, c := range q.Certificates {
			gone[c.Name] = true
		}
		is := func(c *api.NameCertificate) bool { return gone[c.Name] }
		to.Certificates = append(slices.DeleteFunc(slices.Clone(from.Certificates), is), q.Certificates...)
	}
	other := map[routeKey]bool{}
	for _, r := range slices.Concat(q.Routes, q.Removed) {
		other[keyOf(r)] = true
	}
	for _, r := range from.Routes {
		if !other[keyOf(r)] {
			to.Routes = append(to.Routes, r)
		}
	}
	to.Routes = append(to.Routes, q.Routes...)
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
