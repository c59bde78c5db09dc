package history

import (
	"maps"
	"math"
	"slices"

	"orch/engine/api"
)

// The sums in this file combine samples to an interval, and intervals to a step of a query. Means are weighted by time,
// peaks are the highest, counts are added, and capacities are the newest.

// mean is a mean that is weighted by time.
type mean struct{ sum, seconds float64 }

func (m *mean) add(value, seconds float64) {
	m.sum += value * seconds
	m.seconds += seconds
}

func (m mean) value() float64 { return m.sum / m.seconds }

func (m mean) rounded() uint64 { return uint64(math.Round(m.value())) }

// hostSum combines points of the host. The zero value is empty.
type hostSum struct {
	cpus, memory, pressure  mean
	cpusPeak                float32
	cpusTotal               uint32
	memoryPeak, memoryTotal uint64
	disks                   map[string]*diskSum // by path
}

func (s *hostSum) add(p *api.HostPoint) {
	seconds := float64(p.Seconds)
	s.cpus.add(float64(p.Cpus), seconds)
	s.memory.add(float64(p.Memory), seconds)
	if p.MemoryPressure != nil {
		s.pressure.add(float64(*p.MemoryPressure), seconds)
	}
	s.cpusPeak = max(s.cpusPeak, p.CpusPeak)
	s.memoryPeak = max(s.memoryPeak, p.MemoryPeak)
	s.cpusTotal = p.CpusTotal
	s.memoryTotal = p.MemoryTotal
	if s.disks == nil {
		s.disks = map[string]*diskSum{}
	}
	for _, d := range p.Disks {
		if s.disks[d.Path] == nil {
			s.disks[d.Path] = &diskSum{}
		}
		s.disks[d.Path].add(d, seconds)
	}
}

// seconds returns how much time was recorded.
func (s *hostSum) seconds() float64 { return s.cpus.seconds }

// point returns the result, unless the sum is empty.
func (s *hostSum) point(step uint32) *api.HostPoint {
	p := &api.HostPoint{
		Step: step, Seconds: float32(s.seconds()),
		Cpus: float32(s.cpus.value()), CpusPeak: s.cpusPeak, CpusTotal: s.cpusTotal,
		Memory: s.memory.rounded(), MemoryPeak: s.memoryPeak, MemoryTotal: s.memoryTotal,
	}
	if s.pressure.seconds > 0 {
		p.MemoryPressure = new(float32(s.pressure.value()))
	}
	for _, path := range slices.Sorted(maps.Keys(s.disks)) {
		p.Disks = append(p.Disks, s.disks[path].point(path))
	}
	return p
}

// diskSum combines points of a disk.
type diskSum struct {
	used, inodesUsed, unusedImages mean
	usedPeak, total, inodesTotal   uint64
	consumers                      []*api.Consumer // the earliest that were recorded
}

func (s *diskSum) add(p *api.DiskPoint, seconds float64) {
	s.used.add(float64(p.Used), seconds)
	s.inodesUsed.add(float64(p.InodesUsed), seconds)
	s.unusedImages.add(float64(p.UnusedImages), seconds)
	s.usedPeak = max(s.usedPeak, p.UsedPeak, p.Used)
	s.total = p.Total
	s.inodesTotal = p.InodesTotal
	if s.consumers == nil {
		s.consumers = p.Consumers
	}
}

func (s *diskSum) point(path string) *api.DiskPoint {
	return &api.DiskPoint{
		Path: path, Used: s.used.rounded(), UsedPeak: s.usedPeak, Total: s.total,
		InodesUsed: s.inodesUsed.rounded(), InodesTotal: s.inodesTotal, UnusedImages: s.unusedImages.rounded(),
		Consumers: s.consumers,
	}
}

// versionSum combines points of a version. The zero value is empty.
type versionSum struct {
	taskSeconds, cpuSeconds, byteSeconds float64
	others                               api.VersionPoint // the peaks and counts
}

// add adds a point whose means are over some seconds.
func (s *versionSum) add(p *api.VersionPoint, seconds float64) {
	s.taskSeconds += float64(p.Tasks) * seconds
	s.cpuSeconds += float64(p.Cpus) * seconds
	s.byteSeconds += float64(p.Memory) * seconds
	o := &s.others
	o.TaskCpusPeak = max(o.TaskCpusPeak, p.TaskCpusPeak)
	o.TaskMemoryPeak = max(o.TaskMemoryPeak, p.TaskMemoryPeak)
	o.TaskAnonymousPeak = max(o.TaskAnonymousPeak, p.TaskAnonymousPeak)
	o.RequestsPeak = max(o.RequestsPeak, p.RequestsPeak)
	o.FailuresPeak = max(o.FailuresPeak, p.FailuresPeak)
	o.LatencyPeak = max(o.LatencyPeak, p.LatencyPeak)
	o.Requests += p.Requests
	o.Failures += p.Failures
	o.AddLatency(p.FirstBucket, p.Latency)
}

// point returns the result, with means over some seconds.
func (s *versionSum) point(step uint32, seconds float64) *api.VersionPoint {
	o := &s.others
	return &api.VersionPoint{
		Step: step, Tasks: float32(s.taskSeconds / seconds), Cpus: float32(s.cpuSeconds / seconds),
		Memory:       uint64(math.Round(s.byteSeconds / seconds)),
		TaskCpusPeak: o.TaskCpusPeak, TaskMemoryPeak: o.TaskMemoryPeak, TaskAnonymousPeak: o.TaskAnonymousPeak,
		Requests: o.Requests, Failures: o.Failures, RequestsPeak: o.RequestsPeak, FailuresPeak: o.FailuresPeak,
		FirstBucket: o.FirstBucket, Latency: slices.Clone(o.Latency), LatencyPeak: o.LatencyPeak,
	}
}
