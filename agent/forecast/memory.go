package forecast

import (
	"maps"
	"math"
	"slices"
	"time"

	"orch/engine/api"
)

// LeakAge is how long a task has to run before its growth can be told from its warming up.
const LeakAge = 36 * time.Hour

// leaks returns the services whose tasks will reach their own memory limit. Cached files don't count, because they
// always grow up to the limit, and the kernel then drops them.
func (ev *Evidence) leaks() (all []*api.Shortage) {
	for _, service := range slices.Sorted(maps.Keys(ev.Limits)) {
		peaks, newest := ev.anonymousPeaks(service)
		s := &api.Shortage{Resource: api.ResourceMemory, Service: service, Used: newest, Total: ev.Limits[service]}
		g := gauge{used: float64(s.Used), total: float64(s.Total), hourly: peaks, peaks: peaks}
		if t := g.trend(ev.reported(s)); t.exists() {
			t.describe(s, ev.Now)
			all = append(all, s)
		}
	}
	return all
}

// anonymousPeaks returns the most that one task of a service has needed in each hour, and in the last two.
func (ev *Evidence) anonymousPeaks(service string) (peaks series, newest uint64) {
	peaks = newSeries(HourlySteps)
	for _, v := range ev.Hourly.Versions {
		if v.Service != service {
			continue
		}
		for _, p := range v.Points {
			step := int(p.Step)
			if step >= len(peaks)-1 {
				newest = max(newest, p.TaskAnonymousPeak)
			}
			if step >= len(peaks) || p.Tasks == 0 {
				continue
			}
			peak := float64(p.TaskAnonymousPeak)
			if math.IsNaN(peaks[step]) || peak > peaks[step] {
				peaks[step] = peak
			}
		}
	}
	return peaks, newest
}

const (
	// highPressure is the share of an interval in which processes have to wait for memory for it to be short.
	highPressure = 0.1
	// highUse is the share of the host's memory that has to be in use then. Otherwise, it is only a task that waits
	// because of its own limit.
	highUse = 0.8
	// Memory is short after this many such intervals in a day, and stays so while there is one.
	shortIntervals = 3
)

// IsMemoryShort reports whether the host lacked memory during an interval.
func IsMemoryShort(p *api.HostPoint) bool {
	return p.GetMemoryPressure() >= highPressure && float64(p.MemoryPeak) >= highUse*float64(p.MemoryTotal)
}

// lackOfMemory returns the shortage of the host's memory, or nil. leaks has the services that will reach their limits.
func (ev *Evidence) lackOfMemory(leaks []*api.Shortage) *api.Shortage {
	if len(ev.Recent) == 0 {
		return nil
	}
	newest := ev.Recent[len(ev.Recent)-1]
	s := &api.Shortage{Resource: api.ResourceMemory, Used: newest.MemoryPeak, Total: newest.MemoryTotal}
	memory := func(p *api.HostPoint) float64 { return float64(p.Memory) }
	memoryPeak := func(p *api.HostPoint) float64 { return float64(p.MemoryPeak) }
	g := gauge{
		used: float64(s.Used), total: float64(s.Total),
		hourly: hostSeries(ev.Hourly.Host, HourlySteps, memory),
		peaks:  hostSeries(ev.Hourly.Host, HourlySteps, memoryPeak),
	}
	t := g.trend(ev.reported(s))
	// A leak that reaches its own limit first is killed, and so never fills the host.
	for _, leak := range leaks {
		explainsGrowth := float64(leak.GrowthPerDay) >= t.perDay/2
		if explainsGrowth && leak.EndsAt.AsTime().Before(ev.Now.Add(t.left)) {
			t = trend{}
		}
	}
	t.describe(s, ev.Now)
	ev.addShortTime(s, shortIntervals, 1, IsMemoryShort)
	if !t.exists() && s.ShortFor == nil {
		return nil
	}
	hour := ev.lastHours(1)
	if s.ShortFor != nil {
		hour = ev.describeLastPressure(s) // whatever has caused it may have ended since
	}
	ev.addServices(s, hour, max(t.hours, hoursPerDay), memory,
		func(p *api.VersionPoint) float64 { return float64(p.Memory) })
	return s
}

// describeLastPressure sets the use during the last interval in which memory was short, and returns its hour.
func (ev *Evidence) describeLastPressure(s *api.Shortage) period {
	var last *api.HostPoint
	for _, p := range ev.Recent {
		if IsMemoryShort(p) {
			last = p
		}
	}
	s.Used = last.MemoryPeak
	age := time.Duration(RecentSteps-1-int(last.Step)) * api.HistoryInterval
	began := ev.Now.Truncate(api.HistoryInterval).Add(-age)
	step := int(began.Sub(ev.startOfHour(0)) / time.Hour)
	return ev.hoursBefore(step+1, 1)
}
