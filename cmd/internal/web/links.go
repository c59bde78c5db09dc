package web

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// urlLink returns the URL of a route as a link, or as text if it has a wildcard.
func urlLink(address string) link {
	if u, err := url.Parse(address); err != nil || u.Host == "" || strings.Contains(address, "*") {
		return link{Text: address}
	}
	return link{address, address}
}

func serviceAddress(st *api.StackStatus, svc *api.ServiceStatus) string {
	if svc.Mode == api.ModeJob {
		return pathOf("job", spec.ServiceID(st.Stack, svc.Name))
	}
	return pathOf("service", spec.ServiceID(st.Stack, svc.Name))
}

// linkToService returns the id of a service, as a link if the service exists.
func (s *clusterState) linkToService(id string) link {
	if s.service(id) == nil {
		return link{Text: id}
	}
	return link{id, pathOf("service", id)}
}

// slotServiceLinks returns a link to the service of each slot, once.
func slotServiceLinks(cs *clusterState, slots []string) (links []link) {
	for _, slot := range slots {
		id, _, _ := strings.Cut(slot, ".")
		if l := cs.linkToService(id); !slices.Contains(links, l) {
			links = append(links, l)
		}
	}
	return links
}

// nodeLinks returns links to the first few of some nodes. One that was removed is only named.
func nodeLinks(cs *clusterState, names ...string) (links []link) {
	const few = 6
	for _, name := range names[:min(len(names), few)] {
		l := link{Text: name}
		if slices.ContainsFunc(cs.nodes.GetNodes(), func(n *api.Node) bool { return n.Name == name }) {
			l.Address = pathOf("node", name)
		}
		links = append(links, l)
	}
	if len(names) > few {
		links = append(links, link{Text: fmt.Sprintf("and %d more", len(names)-few)})
	}
	return links
}
