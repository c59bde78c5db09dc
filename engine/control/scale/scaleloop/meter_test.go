package scaleloop

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control/scale"
)

func second(n int) time.Time { return time.Unix(1e9+int64(n), 0) }

// reported returns the counters of the node a, which answers, and of b, which is silent unless it has some.
func reported(at int, loads ...nodeLoad) counters {
	c := counters{at: second(at), answered: map[string]bool{"a": true}, loads: loads}
	for _, load := range loads {
		c.answered[load.node] = true
	}
	return c
}

func arrived(node string, proxy, arrivals uint64, inFlight uint32) nodeLoad {
	return nodeLoad{node, &api.ServiceLoad{Proxy: proxy, Arrivals: arrivals, InFlight: inFlight}}
}

func TestArrivalRates(t *testing.T) {
	const baseline = -1
	a := func(arrivals uint64) nodeLoad { return arrived("a", 1, arrivals, 0) }
	b := func(arrivals uint64) nodeLoad { return arrived("b", 1, arrivals, 0) }
	type step func(*meter) float64
	read := func(at int, loads ...nodeLoad) step {
		return func(m *meter) float64 {
			hadBaseline := m.hasBaseline()
			if r := m.read(reported(at, loads...)); hadBaseline {
				return r.Requests
			}
			return baseline
		}
	}
	rest := func(at int, isAsleep bool) step {
		return func(m *meter) float64 { m.noteNoTasks(isAsleep, second(at)); return 0 }
	}
	for name, c := range map[string]struct {
		steps []step
		want  []float64
	}{
		"a new leader ignores the past": {
			[]step{read(0, arrived("a", 1, 9000, 500)), read(2, a(9020))}, []float64{baseline, 10},
		},
		"nodes add up":       {[]step{read(0, a(10), b(10)), read(2, a(30), b(14))}, []float64{baseline, 12}},
		"the first requests": {[]step{read(0), read(2, a(20))}, []float64{baseline, 10}},
		"a new node's past is ignored": {
			[]step{read(0), read(2, b(9000)), read(4, b(9020))}, []float64{baseline, 0, 10},
		},
		"a restarted proxy":   {[]step{read(0, a(9000)), read(2, arrived("a", 2, 20, 0))}, []float64{baseline, 10}},
		"a restarted counter": {[]step{read(0, a(9000)), read(2, a(20))}, []float64{baseline, 10}},
		"two proxies in an upgrade": {
			[]step{read(0, a(9000)), read(2, a(9004), arrived("a", 2, 16, 0)), read(4, arrived("a", 2, 36, 0))},
			[]float64{baseline, 10, 10},
		},
		"a proxy that was left out": {[]step{read(0, a(9000)), read(2), read(4, a(9040))}, []float64{baseline, 0, 10}},
		"a silent node's backlog":   {[]step{read(0, b(10)), read(58), read(60, b(610))}, []float64{baseline, 0, 10}},
		"a node that was gone for long": {
			[]step{read(0, b(10)), read(3000), read(3002, b(9000))}, []float64{baseline, 0, 0},
		},
		"a wake counts in full": {
			[]step{read(0, a(10)), rest(9000, true), read(9002, a(30))}, []float64{baseline, 0, 10},
		},
		"a wake by the first requests": {
			[]step{read(0), rest(9000, true), read(9002, a(20))}, []float64{baseline, 0, 10},
		},
		"a wake under a new leader": {
			[]step{rest(0, true), read(2, arrived("a", 1, 9000, 20)), read(4, a(9006))}, []float64{0, 10, 3},
		},
		"what arrives while it is pinned to 0 is ignored": {
			[]step{read(0, a(10)), rest(100, false), read(102, a(9000))}, []float64{baseline, 0, baseline},
		},
	} {
		var m meter
		var got []float64
		for _, step := range c.steps {
			got = append(got, step(&m))
		}
		require.Equal(t, c.want, got, name)
	}
}

func TestCPUCountsOnceATaskIsWarm(t *testing.T) {
	var m meter
	cpus := func(at int, tasks ...taskCPU) float64 {
		r := m.read(counters{at: second(at), tasks: tasks})
		return r.CPUs
	}
	warm := func(seconds float64) taskCPU { return taskCPU{"warm", seconds, second(-100)} }
	fresh := func(seconds float64) taskCPU { return taskCPU{"fresh", seconds, second(3)} }
	require.Equal(t, []float64{0, 0.5, 0.5, 0.75, 0, 0.5, 0}, []float64{
		cpus(0, warm(100), fresh(5)),
		cpus(2, warm(101), fresh(9)),
		cpus(4, warm(102), fresh(13)), // half of this interval is part of the warm-up
		cpus(6, warm(103), fresh(13.5)),
		cpus(8), // its node is silent
		cpus(10, warm(105)),
		cpus(12, warm(90)), // a sidecar has restarted
	})
}

func TestGaugesAddUp(t *testing.T) {
	var m meter
	load := &api.ServiceLoad{InFlight: 5, Queue: 2}
	r := m.read(reported(0, nodeLoad{"a", load}, nodeLoad{"b", load}))
	require.Equal(t, scale.Reading{InFlight: 10, Queue: 4}, r)
}
