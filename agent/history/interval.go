package history

import (
	"time"

	"orch/engine/api"
)

const intervalSeconds = int64(api.HistoryInterval / time.Second)

// intervalAt returns the number of the interval that a time is in.
func intervalAt(t time.Time) uint32 { return uint32(t.Unix() / intervalSeconds) }

func startOf(interval uint32) time.Time { return time.Unix(int64(interval)*intervalSeconds, 0) }

// interval adds up the samples of five minutes.
type interval struct {
	number   uint32
	host     hostSum
	versions map[versionKey]*versionSum
}

type versionKey struct {
	series series
	hash   string
}

func newInterval(number uint32) *interval {
	return &interval{number: number, versions: map[versionKey]*versionSum{}}
}

func (i *interval) add(s Sample) {
	i.host.add(&api.HostPoint{
		Seconds: float32(s.Seconds), Cpus: s.CPUs, CpusPeak: s.CPUs, CpusTotal: s.CPUsTotal,
		Memory: s.Memory, MemoryPeak: s.Memory, MemoryTotal: s.MemoryTotal, MemoryPressure: s.MemoryPressure,
		Disks: s.Disks,
	})
	for _, t := range s.Tasks {
		i.version(t.Version).add(&api.VersionPoint{
			Tasks: 1, Cpus: t.CPUs, Memory: t.Memory,
			TaskCpusPeak: t.CPUs, TaskMemoryPeak: t.Memory, TaskAnonymousPeak: t.Anonymous,
		}, s.Seconds)
	}
	for _, t := range s.Traffic {
		if p := trafficPoint(t, s.TrafficSeconds); p.Requests > 0 || p.Failures > 0 {
			i.version(t.Version).add(p, s.Seconds)
		}
	}
}

func (i *interval) version(v Version) *versionSum {
	key := versionKey{series{v.Service, v.StackCreated}, v.Hash}
	if i.versions[key] == nil {
		i.versions[key] = &versionSum{}
	}
	return i.versions[key]
}

// trafficPoint returns the point for requests that were counted during some seconds.
func trafficPoint(t TrafficSample, seconds float64) *api.VersionPoint {
	p := &api.VersionPoint{Failures: t.Failures}
	for bucket, n := range t.Latency {
		if n > 0 {
			p.Requests += n
			p.AddLatency(uint32(bucket), []uint64{n})
		}
	}
	p.RequestsPeak = float32(float64(p.Requests) / seconds)
	p.FailuresPeak = float32(float64(p.Failures) / seconds)
	return p
}

func (i *interval) hostPoint() *api.HostPoint { return i.host.point(i.number) }

// versionRecords returns a record with one point for each version. Its means are over the whole interval, even if only
// a part was recorded, so that the records of an agent and its successor can be added.
func (i *interval) versionRecords() map[versionKey]*api.VersionHistory {
	all := make(map[versionKey]*api.VersionHistory, len(i.versions))
	for key, sum := range i.versions {
		p := sum.point(i.number, float64(intervalSeconds))
		if p.Requests > 0 {
			p.LatencyPeak = p.FirstBucket + uint32(api.LatencyBucketAt(p.Latency, 0.95))
		}
		all[key] = &api.VersionHistory{Version: key.hash, Points: []*api.VersionPoint{p}}
	}
	return all
}
