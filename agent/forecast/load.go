package forecast

import (
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

const (
	// saturated is the share of a host's CPUs that have to be in use during an interval.
	saturated = 0.9
	// They are short after so many such intervals in a day that no nightly job explains them, and stay so with fewer.
	saturatedIntervals      = int(4 * time.Hour / api.HistoryInterval)
	stillSaturatedIntervals = int(3 * time.Hour / api.HistoryInterval)

	milli = 1000
)

// lackOfCPUs returns the shortage of the host's CPUs, or nil.
func (ev *Evidence) lackOfCPUs() *api.Shortage {
	s := &api.Shortage{Resource: api.ResourceCPU}
	ev.addShortTime(s, saturatedIntervals, stillSaturatedIntervals, func(p *api.HostPoint) bool {
		return p.Cpus >= saturated*float32(p.CpusTotal)
	})
	if s.ShortFor == nil {
		return nil
	}
	cpus := func(p *api.HostPoint) float64 { return float64(p.Cpus) * milli }
	s.Total = uint64(ev.Recent[len(ev.Recent)-1].CpusTotal) * milli
	day := ev.lastHours(hoursPerDay)
	s.Used = uint64(day.mean(cpus))
	ev.addServices(s, day, hoursPerWeek, cpus,
		func(p *api.VersionPoint) float64 { return float64(p.Cpus) * milli })
	return s
}

// addShortTime sets s.ShortFor if the resource was short in enough intervals of the last day: `begin` of them, or
// `stay` if that has been reported.
func (ev *Evidence) addShortTime(s *api.Shortage, begin, stay int, isShort func(*api.HostPoint) bool) {
	count := 0
	for _, p := range ev.Recent {
		isComplete := int(p.Step) < RecentSteps-1
		if isComplete && isShort(p) {
			count++
		}
	}
	needed := begin
	if ev.reported(s).GetShortFor() != nil {
		needed = stay
	}
	if count >= needed {
		s.ShortFor = durationpb.New(time.Duration(count) * api.HistoryInterval)
	}
}

// addServices names the services that use most of a resource, or whose use has grown most. It compares the means of
// a period with those of one that is `age` hours older.
func (ev *Evidence) addServices(
	s *api.Shortage, now period, age int,
	ofHost func(*api.HostPoint) float64, ofVersion func(*api.VersionPoint) float64,
) {
	before := ev.hoursBefore(now.end-age, now.hours)
	earlier := before.serviceMeans(ofVersion)
	if len(before.host) > 0 {
		s.ComparedTo = timestamppb.New(ev.startOfHour(before.end - 1))
		s.Growth = uint64(max(0, now.mean(ofHost)-before.mean(ofHost)))
	}
	for service, amount := range now.serviceMeans(ofVersion) {
		s.Consumers = append(s.Consumers, &api.Consumer{
			Kind: api.ConsumerTasks, Service: service,
			Amount: uint64(amount), Growth: uint64(max(0, amount-earlier[service])),
		})
	}
	s.Consumers = culprits(s)
}

// period is some hours of the history.
type period struct {
	hours    int
	end      int                       // the step after the last
	host     map[uint32]*api.HostPoint // by step
	versions []*api.VersionHistory     // with the points of other hours, too
}

// lastHours returns the newest hours that were recorded, including the incomplete one.
func (ev *Evidence) lastHours(hours int) period {
	if len(ev.Hourly.Host) == 0 {
		return period{}
	}
	newest := ev.Hourly.Host[len(ev.Hourly.Host)-1]
	return ev.hoursBefore(int(newest.Step)+1, hours)
}

func (ev *Evidence) hoursBefore(end, hours int) period {
	p := period{hours: hours, end: end, host: map[uint32]*api.HostPoint{}, versions: ev.Hourly.Versions}
	for _, point := range ev.Hourly.Host {
		if step := int(point.Step); step < end && step >= end-hours {
			p.host[point.Step] = point
		}
	}
	return p
}

func (p period) mean(value func(*api.HostPoint) float64) (mean float64) {
	for _, point := range p.host {
		mean += value(point) / float64(len(p.host))
	}
	return mean
}

// serviceMeans returns the mean of each service's tasks together, by id.
func (p period) serviceMeans(value func(*api.VersionPoint) float64) map[string]float64 {
	means := map[string]float64{}
	for _, v := range p.versions {
		for _, point := range v.Points {
			if p.host[point.Step] != nil {
				means[v.Service] += value(point) / float64(len(p.host))
			}
		}
	}
	return means
}
