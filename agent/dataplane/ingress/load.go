package ingress

import (
	"net/http"
	"slices"
	"sync/atomic"
)

// This file counts the load on services with autoscale, see api.ServiceLoad, and finds those that have to wake.

// gauge is the load on one service, through all of its ports and rules.
type gauge struct {
	arrivals atomic.Uint64
	inFlight atomic.Int32
	queue    atomic.Int32 // the requests in flight whose response hasn't started
	isAsleep atomic.Bool
	changed  func() // is called when the result of isAwaited may have changed
}

// isAwaited reports whether the service has to wake. A request changes inFlight and then reads isAsleep, and
// gauges.set does the opposite. So if both happen at once, at least one of them sees both changes and calls changed.
func (g *gauge) isAwaited() bool { return g.isAsleep.Load() && g.inFlight.Load() > 0 }

// visit is a request or a tcp connection that counts. The zero value counts nothing. It is not safe for concurrent use.
type visit struct {
	gauge    *gauge
	isQueued bool
}

// dequeue takes the visit out of the queue, unless it has left that already.
func (v *visit) dequeue() {
	if v.isQueued {
		v.isQueued = false
		v.gauge.queue.Add(-1)
	}
}

// end ends the visit, unless it has ended already.
func (v *visit) end() {
	if g := v.gauge; g != nil {
		v.dequeue()
		v.gauge = nil
		if g.inFlight.Add(-1) == 0 && g.isAsleep.Load() {
			g.changed()
		}
	}
}

// meter is how a backend counts its load. A nil meter counts nothing. It is immutable.
type meter struct {
	gauge  *gauge
	ignore []string // paths
}

// arrive starts a visit, which the caller must end.
func (m *meter) arrive() visit {
	if m == nil {
		return visit{}
	}
	g := m.gauge
	g.arrivals.Add(1)
	g.queue.Add(1)
	if g.inFlight.Add(1) == 1 && g.isAsleep.Load() {
		g.changed()
	}
	return visit{gauge: g, isQueued: true}
}

// ignores reports whether a request is a monitor's, which neither counts as load nor wakes the service.
func (m *meter) ignores(method, target []byte) bool {
	if m == nil {
		return false
	}
	if string(method) != http.MethodGet && string(method) != http.MethodHead {
		return false
	}
	return slices.ContainsFunc(m.ignore, func(path string) bool { return path == string(target) })
}

// errAsleep is the response to an ignored request while the service is asleep.
var errAsleep = &refusal{
	status: http.StatusOK, text: "asleep", fields: []string{"Cache-Control: no-store"}, keepsConn: true,
}

// request starts the visit of a request that has passed its guards, unless that is ignored. The target is the one that
// the client sent. It returns the response to a request that tasks don't get.
func (m *meter) request(method, target []byte) (visit, *refusal) {
	switch {
	case !m.ignores(method, target):
		return m.arrive(), nil
	case m.gauge.isAsleep.Load():
		return visit{}, errAsleep
	}
	return visit{}, nil
}

// staysAsleep reports whether the service is asleep, and no request wakes it. Then only ignored ones can be waiting.
func (m *meter) staysAsleep() bool {
	return m != nil && m.gauge.isAsleep.Load() && m.gauge.inFlight.Load() == 0
}
