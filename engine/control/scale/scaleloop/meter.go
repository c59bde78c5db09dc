package scaleloop

import (
	"maps"
	"time"

	"orch/engine/api"
	"orch/engine/control/scale"
)

// counters are what the nodes have reported about a service at one time.
type counters struct {
	at       time.Time
	answered map[string]bool // by node id, also those without any load
	loads    []nodeLoad
	tasks    []taskCPU // those that are ready
}

type nodeLoad struct {
	node string // id
	*api.ServiceLoad
}

type taskCPU struct {
	id      string
	seconds float64
	warmAt  time.Time // when its warm_up ends
}

// meter turns the counters of a service into rates. It divides each increase by the time in which it has built up, so
// a node that was silent adds its mean rate, not its backlog. It is pure, and its zero value knows nothing.
type meter struct {
	answeredAt map[string]time.Time // by node id
	arrivals   map[process]counter
	cpuSeconds map[string]counter // by task id
	// sleptAt is the last time at which the service was seen asleep; zero: it has been read since.
	sleptAt time.Time
}

// process is a proxy process.
type process struct {
	node string
	id   uint64
}

type counter struct {
	value float64
	at    time.Time
}

// rateSince returns the increase per second since an earlier value. A counter that has fallen has restarted from 0.
func (c counter) rateSince(old counter) float64 {
	if !c.at.After(old.at) {
		return 0
	}
	if c.value < old.value {
		old.value = 0
	}
	return (c.value - old.value) / c.at.Sub(old.at).Seconds()
}

// noteNoTasks takes the place of read while the service has no tasks, as the nodes aren't asked about it then. isAsleep
// is false if no request can wake the service, as when it is pinned at 0.
func (m *meter) noteNoTasks(isAsleep bool, now time.Time) {
	if isAsleep {
		m.sleptAt = now
	} else { // its requests are refused but may still be counted, so the next reading needs a new baseline
		*m = meter{}
	}
}

// hasBaseline reports whether the next read can compute rates. A sleep counts too, as it had no requests.
func (m *meter) hasBaseline() bool { return m.answeredAt != nil || m.wasAsleep() }

func (m *meter) wasAsleep() bool { return !m.sleptAt.IsZero() }

// read returns the load since the last call, and keeps the counters as the baseline for the next one.
func (m *meter) read(c counters) (r scale.Reading) {
	if m.answeredAt == nil {
		m.answeredAt = map[string]time.Time{}
		m.arrivals = map[process]counter{}
		m.cpuSeconds = map[string]counter{}
	}
	if m.wasAsleep() {
		m.skipSleep()
	}
	for _, load := range c.loads {
		r.Requests += m.arrivalRate(load, c.at)
		r.InFlight += float64(load.InFlight)
		r.Queue += float64(load.Queue)
	}
	for _, t := range c.tasks {
		r.CPUs += m.cpuRate(t, c.at)
	}

	// The baseline only advances now, because each process of a node is compared with the node's previous answer.
	for node := range c.answered {
		m.answeredAt[node] = c.at
	}
	m.sleptAt = time.Time{}
	m.forget(c.at)
	return r
}

// skipSleep dates the last readings to the end of the sleep, so that the requests since then aren't averaged over the
// whole sleep. No request can have come earlier, as it would have woken the service.
func (m *meter) skipSleep() {
	for node := range m.answeredAt {
		m.answeredAt[node] = m.sleptAt
	}
	for p, c := range m.arrivals {
		m.arrivals[p] = counter{c.value, m.sleptAt}
	}
}

// arrivalRate records the counter of a process, and returns its arrivals per second. The first answer of a node
// normally gives 0, because nobody knows over what time its counter has built up.
func (m *meter) arrivalRate(load nodeLoad, now time.Time) float64 {
	p := process{load.node, load.Proxy}
	arrived := counter{float64(load.Arrivals), now}
	old, isKnown := m.arrivals[p]
	m.arrivals[p] = arrived
	answeredAt, hasAnswered := m.answeredAt[load.node]
	switch {
	case isKnown:
		return arrived.rateSince(old)
	case hasAnswered: // the process, or its first request, is newer than that answer
		return arrived.rateSince(counter{0, answeredAt})
	case m.wasAsleep(): // the counter may be old, but what is in flight arrived after the sleep
		return counter{float64(load.InFlight), now}.rateSince(counter{0, m.sleptAt})
	}
	return 0
}

// cpuRate records the counter of a task, and returns how many CPUs it has used since the last one. An interval doesn't
// count if it began during the task's warm-up, or if the counter has fallen.
func (m *meter) cpuRate(t taskCPU, now time.Time) float64 {
	used := counter{t.seconds, now}
	old, isKnown := m.cpuSeconds[t.id]
	m.cpuSeconds[t.id] = used
	if !isKnown || old.at.Before(t.warmAt) || used.value < old.value {
		return 0
	}
	return used.rateSince(old)
}

// forget drops the nodes, processes and tasks that have not been reported for long.
func (m *meter) forget(now time.Time) {
	isOld := func(at time.Time) bool { return now.Sub(at) > api.MaxLoadWindow }
	maps.DeleteFunc(m.answeredAt, func(_ string, at time.Time) bool { return isOld(at) })
	maps.DeleteFunc(m.arrivals, func(_ process, c counter) bool { return isOld(c.at) })
	maps.DeleteFunc(m.cpuSeconds, func(_ string, c counter) bool { return isOld(c.at) })
}
