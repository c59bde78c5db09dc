package clusterapi

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/spelling"
)

// A Compose service with `network_mode: service:NAME` is a sidecar of NAME, but its users still use its own name.

// servicesWithSidecar returns the ids of the services that have a sidecar, which id names as if it were a service. It
// returns none if a service has that id.
func servicesWithSidecar(v state.View, id string) (ids []string) {
	if v.Service(id) != nil {
		return nil
	}
	stack, name, _ := strings.Cut(id, "/")
	isNamed := func(s *api.Sidecar) bool { return s.Name == name }
	for _, svc := range v.ServicesOf(stack) {
		if slices.ContainsFunc(svc.Spec.GetTask().GetSidecars(), isNamed) {
			ids = append(ids, svc.Id)
		}
	}
	return ids
}

// nearestSidecar returns the most similar sidecar in the stack of a service's id, in the form of such an id, or "".
func nearestSidecar(v state.View, id string) string {
	stack, name, _ := strings.Cut(id, "/")
	var known []string
	for _, svc := range v.ServicesOf(stack) {
		known = append(known, spec.Names(svc.Spec.GetTask().GetSidecars())...)
	}
	if near := spelling.Nearest(name, known); near != "" {
		return spec.ServiceID(stack, near)
	}
	return ""
}

// resolveSidecarLogs turns a request for the logs of a sidecar into one for its service, and returns a function that
// only sends the sidecar's lines. For any other request, it returns its arguments.
func resolveSidecarLogs(
	v state.View, m *api.LogsRequest, send func(*api.LogBatch) error,
) (*api.LogsRequest, func(*api.LogBatch) error) {
	if m.Task != "" || m.Service == "" {
		return m, send
	}
	services := servicesWithSidecar(v, logSubject(m))
	if len(services) != 1 {
		return m, send // if there are several, the error names them
	}
	suffix := "/" + m.Service // as in "shop/vpn.1#3/torrent"
	m = proto.CloneOf(m)
	_, m.Service = spec.SplitServiceID(services[0])
	return m, func(b *api.LogBatch) error {
		b.Lines = filter(b.Lines, func(l *api.LogLine) bool { return strings.HasSuffix(l.TaskId, suffix) })
		if len(b.Lines) == 0 && b.Error == "" {
			return nil
		}
		return send(b)
	}
}
