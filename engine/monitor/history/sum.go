package history

import (
	"math"

	"orch/engine/api"
)

// sum adds up the points of versions, across nodes and across steps.
type sum struct {
	// Each mean is weighted by the recorded time, so that a short step doesn't distort the figures of one task.
	taskSeconds, cpuSeconds, byteSeconds float64
	// These are the sums of the means. They still have to be divided by the number of steps.
	tasks, cpus, memory, requestRate, failureRate float64

	combined api.VersionPoint // only its counts, peaks and latencies
}

// add adds a point of which a node has recorded so many seconds.
func (s *sum) add(p *api.VersionPoint, seconds float64) {
	s.taskSeconds += float64(p.Tasks) * seconds
	s.cpuSeconds += float64(p.Cpus) * seconds
	s.byteSeconds += float64(p.Memory) * seconds
	s.tasks += float64(p.Tasks)
	s.cpus += float64(p.Cpus)
	s.memory += float64(p.Memory)
	s.requestRate += float64(p.Requests) / seconds
	s.failureRate += float64(p.Failures) / seconds

	c := &s.combined
	c.Requests += p.Requests
	c.Failures += p.Failures
	c.TaskCpusPeak = max(c.TaskCpusPeak, p.TaskCpusPeak)
	c.TaskMemoryPeak = max(c.TaskMemoryPeak, p.TaskMemoryPeak)
	c.TaskAnonymousPeak = max(c.TaskAnonymousPeak, p.TaskAnonymousPeak)
	c.RequestsPeak = max(c.RequestsPeak, p.RequestsPeak)
	c.FailuresPeak = max(c.FailuresPeak, p.FailuresPeak)
	if p.Requests > 0 {
		c.LatencyPeak = max(c.LatencyPeak, min(p.LatencyPeak, api.LatencyBuckets-1))
	}
	c.AddLatency(p.FirstBucket, p.Latency)
}

// point returns the sum as a point that covers a number of steps.
func (s *sum) point(firstStep, steps int) *api.ServicePoint {
	c := &s.combined
	n := float64(steps)
	p := &api.ServicePoint{
		Step: uint32(firstStep), Tasks: float32(s.tasks / n), Cpus: float32(s.cpus / n), Memory: uint64(s.memory / n),
		TaskCpusPeak: c.TaskCpusPeak, TaskMemoryPeak: c.TaskMemoryPeak, TaskAnonymousPeak: c.TaskAnonymousPeak,
		Requests: c.Requests, Failures: c.Failures,
		RequestsPerSecond: float32(s.requestRate / n), FailuresPerSecond: float32(s.failureRate / n),
		NodeRequestsPeak: c.RequestsPeak, NodeFailuresPeak: c.FailuresPeak,
	}
	if s.taskSeconds > 0 {
		p.TaskCpus = float32(s.cpuSeconds / s.taskSeconds)
		p.TaskMemory = uint64(math.Round(s.byteSeconds / s.taskSeconds))
	}
	if bucket := api.LatencyBucketAt(c.Latency, 0.95); bucket >= 0 {
		p.LatencyP95Seconds = float32(api.LatencyBound(int(c.FirstBucket) + bucket).Seconds())
		p.LatencyPeakSeconds = float32(api.LatencyBound(int(c.LatencyPeak)).Seconds())
	}
	return p
}
