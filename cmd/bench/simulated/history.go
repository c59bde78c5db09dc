package simulated

import (
	"context"
	"fmt"

	"orch/engine/api"
)

// versionsInHistory is how many versions each service has had in the range of a query.
const versionsInHistory = 10

// answer answers a query for the history as if the node had run and served all services all the time, which is the
// most that an engine may have to merge. It refuses all other queries.
func answer(_ context.Context, ask *api.Ask) *api.Answer {
	q := ask.GetHistory()
	if q == nil {
		return &api.Answer{Error: "it is simulated"}
	}
	h := &api.NodeHistory{}
	for step := range q.Steps {
		h.Host = append(h.Host, &api.HostPoint{
			Step: step, Seconds: float32(q.Step.AsDuration().Seconds()), Cpus: 8, CpusPeak: 16, CpusTotal: 64,
			Memory: 8 << 30, MemoryPeak: 16 << 30, MemoryTotal: 64 << 30,
			Disks: []*api.DiskPoint{{Path: "/", Used: 1 << 36, UsedPeak: 1 << 36, Total: 1 << 40}},
		})
	}
	for _, service := range q.Services {
		for i := range uint32(versionsInHistory) {
			version := &api.VersionHistory{Service: service, Version: fmt.Sprintf("%012d", i)}
			for step := i * q.Steps / versionsInHistory; step < (i+1)*q.Steps/versionsInHistory; step++ {
				version.Points = append(version.Points, versionPoint(step, q.Latency))
			}
			h.Versions = append(h.Versions, version)
		}
	}
	return &api.Answer{History: h}
}

func versionPoint(step uint32, withLatency bool) *api.VersionPoint {
	p := &api.VersionPoint{
		Step: step, Tasks: 1, Cpus: 0.1, Memory: 100 << 20, TaskCpusPeak: 0.5, TaskMemoryPeak: 200 << 20,
		TaskAnonymousPeak: 150 << 20, Requests: 1_000_000, Failures: 100, RequestsPeak: 50, FailuresPeak: 1,
	}
	if withLatency {
		const buckets = 40 // from half a millisecond to half a second
		p.FirstBucket = 10
		p.LatencyPeak = 49
		for range buckets {
			p.Latency = append(p.Latency, p.Requests/buckets)
		}
	}
	return p
}
