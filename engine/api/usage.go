package api

import "strings"

// Selects reports whether a service, given by id, passes the query's filters.
func (q *UsageQuery) Selects(service string) bool {
	stack, _, _ := strings.Cut(service, "/")
	if q.Stack != "" && q.Stack != stack {
		return false
	}
	return q.Service == "" || q.Service == service
}

// Served returns how many requests and connections have succeeded. t may be nil.
func (t *ServiceTraffic) Served() uint64 {
	return t.GetRequests() - min(t.GetFailures(), t.GetRequests())
}
