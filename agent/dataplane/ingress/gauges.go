package ingress

import (
	"math/rand/v2"
	"slices"
	"sync"

	"orch/engine/api"
)

// gauges holds the gauges of a process. It is safe for concurrent use.
type gauges struct {
	mu        sync.Mutex
	process   uint64 // see api.ServiceLoad
	byService map[string]*gauge
}

// set gives each service with autoscale in routes a gauge, and changed to call. A service that has had requests keeps
// its gauge without routes, so that its arrivals never fall.
func (all *gauges) set(routes []*api.Route, changed func()) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byService == nil {
		all.process = rand.Uint64()
		all.byService = map[string]*gauge{}
	}
	asleep := map[string]bool{} // by service
	for _, r := range routes {
		for _, a := range [...]*api.Autoscaled{r.Autoscaled, r.AuthAutoscaled} {
			if a == nil {
				continue
			}
			asleep[a.Service] = a.Asleep
			if all.byService[a.Service] == nil {
				all.byService[a.Service] = &gauge{changed: changed}
			}
		}
	}
	for service, g := range all.byService {
		isAsleep, isRouted := asleep[service]
		wasAsleep := g.isAsleep.Swap(isAsleep) // before inFlight is read, see isAwaited
		if wasAsleep != isAsleep && g.inFlight.Load() > 0 {
			changed()
		}
		if !isRouted && g.arrivals.Load() == 0 {
			delete(all.byService, service)
		}
	}
}

// meterOf returns the meter of a route that was given to set.
func (all *gauges) meterOf(r *api.Route) *meter {
	if r.Autoscaled == nil {
		return nil
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	return &meter{gauge: all.byService[r.Autoscaled.Service], ignore: r.Autoscaled.Ignore}
}

// Load returns the load on some services, given by id. It leaves out any that haven't had requests.
func (p *Publisher) Load(services []string) (loads []*api.ServiceLoad) {
	all := &p.gauges
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, service := range services {
		if g := all.byService[service]; g != nil && g.arrivals.Load() > 0 {
			inFlight := g.inFlight.Load() // the counters aren't read together, so queue is capped at this
			loads = append(loads, &api.ServiceLoad{
				Service: service, Proxy: all.process, Arrivals: g.arrivals.Load(),
				InFlight: uint32(inFlight), Queue: uint32(min(g.queue.Load(), inFlight)),
			})
		}
	}
	return loads
}

// Awaited returns the ids of the services that are asleep although they have requests in flight, in order.
func (p *Publisher) Awaited() (services []string) {
	all := &p.gauges
	all.mu.Lock()
	defer all.mu.Unlock()
	for service, g := range all.byService {
		if g.isAwaited() {
			services = append(services, service)
		}
	}
	slices.Sort(services)
	return services
}

func (p *Publisher) awaitedChanged() {
	if p.AwaitedChanged != nil {
		p.AwaitedChanged()
	}
}
