package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

// maxVisitedRoutes limits the requests of a visit to a service with many host names.
const maxVisitedRoutes = 10

// Visit is what a probe of type visit has to request.
type Visit struct {
	Node     string // id
	Requests []*api.VisitQuery
	// IfHTTP has the requests for tcp ports. Each may only be sent if a proxy has seen its port respond in HTTP.
	IfHTTP []*api.VisitQuery
}

// visitOf returns the requests with which clients would enter a service: one for each route, and "/" of other ports.
func visitOf(declared *api.ServiceSpec, t *api.Task, timeout time.Duration) *Visit {
	visit := &Visit{Node: t.NodeId}
	request := func(port uint32) *api.VisitQuery {
		return &api.VisitQuery{Task: t.Id, Port: port, Host: "localhost", Path: "/", Timeout: durationpb.New(timeout)}
	}
	isCovered := map[uint32]bool{}
	for _, r := range declared.GetRoutes() {
		isCovered[r.Port] = true
		if r.Tls != api.TLSPassthrough && len(visit.Requests) < maxVisitedRoutes {
			visit.Requests = append(visit.Requests, throughRoute(request(r.Port), r))
		}
	}
	check := declared.GetTask().GetHealth()
	for _, p := range declared.GetPorts() {
		isPlain := p.Publish > 0 && p.Protocol != api.ProtocolUDP && p.Role == "" && !p.ProxyProtocol
		if !isPlain || isCovered[p.Target] {
			continue
		}
		isCovered[p.Target] = true
		hasHTTPCheck := check.GetType() == api.HealthHTTP && check.Port == p.Target
		if p.Protocol == api.ProtocolHTTP || hasHTTPCheck {
			visit.Requests = append(visit.Requests, request(p.Target))
		} else {
			visit.IfHTTP = append(visit.IfHTTP, request(p.Target))
		}
	}
	return visit
}

// keepShared drops the requests whose host and path another version's visit lacks, as nothing shows that those ever
// work.
func (v *Visit) keepShared(other *Visit) {
	theirs := slices.Concat(other.Requests, other.IfHTTP)
	isOwn := func(q *api.VisitQuery) bool {
		isSame := func(o *api.VisitQuery) bool { return o.Host == q.Host && o.Path == q.Path }
		return !slices.ContainsFunc(theirs, isSame)
	}
	v.Requests = slices.DeleteFunc(v.Requests, isOwn)
	v.IfHTTP = slices.DeleteFunc(v.IfHTTP, isOwn)
}

// throughRoute changes a request to what a task gets from a client who asks for the path of a route.
func throughRoute(q *api.VisitQuery, r *api.RouteSpec) *api.VisitQuery {
	q.Host = strings.Replace(r.Host, "*", "www", 1)
	if !r.StripPath {
		q.Path = cmp.Or(r.Path, "/")
	}
	q.Headers = map[string]string{"X-Forwarded-Proto": "https"}
	if r.Tls == api.TLSOff {
		q.Headers["X-Forwarded-Proto"] = "http"
	}
	maps.Copy(q.Headers, r.RequestHeaders)
	if r.TaskTls != nil {
		q.TlsName = cmp.Or(r.TaskTls.ServerName, q.Host)
	}
	return q
}

// JudgeVisit returns the result of a visit, given that of each request. A bad one is unproven if the task may only
// need more time, like a web server whose application is still starting.
func JudgeVisit(requests []*api.VisitQuery, results []*api.VisitResult) *api.Sample {
	sample := &api.Sample{Ok: true, Requests: uint64(len(requests))}
	for i, q := range requests {
		problem, mayBeStarting := problemOf(results[i], q)
		if problem == "" {
			continue
		}
		sample.Ok, sample.Reason, sample.Finding = false, problem, api.FindingUnproven
		if !mayBeStarting {
			sample.Finding = api.FindingBroken
			break
		}
	}
	return sample
}

func problemOf(result *api.VisitResult, q *api.VisitQuery) (problem string, mayBeStarting bool) {
	request := fmt.Sprintf("GET %s on port %d", q.Path, q.Port)
	switch status := result.GetStatus(); {
	case result.GetRefused():
		return "refused " + request, true
	case result.GetHangs():
		return fmt.Sprintf("did not respond to %s within %s", request, q.Timeout.AsDuration()), false
	case status >= 500:
		mayBeStarting = status == 502 || status == 503 // Bad Gateway or Service Unavailable
		return fmt.Sprintf("responded to %s with status %d", request, status), mayBeStarting
	}
	return "", false
}
