package forecast

import (
	"math/rand/v2"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

const (
	days            = 30
	intervalsInHour = 12
	capacity        = 100 << 30 // of every resource but the CPUs
	cpus            = 4
	service         = "shop/web"
)

// monday is when each simulation begins, at midnight.
var monday = time.Date(2027, time.January, 4, 0, 0, 0, 0, time.UTC)

// curve returns the share of a resource that is in use after some days.
type curve func(day float64) float64

// load is a node's use of its resources. A curve that is nil stays low.
type load struct {
	disk, inodes  curve
	unusedImages  curve // as the cleaner counts them; the disk includes what they really take up
	memory        curve // of the host
	anonymous     curve // of a task, whose limit is the capacity
	pressure, cpu curve
	noise         float64 // the most that is added to or taken from each interval
	isDown        func(day float64) bool
}

// simulation has the whole history of a load.
type simulation struct {
	intervals []*api.HostPoint // nil: the node was down
	hours     []*api.HostPoint
	task      []*api.VersionPoint // by hour
	end       float64             // the day on which a resource runs out; `days` if none does
}

func simulate(l load, random *rand.Rand) *simulation {
	s := &simulation{end: days}
	for hour := range days * hoursPerDay {
		var points []*api.HostPoint
		task := &api.VersionPoint{Tasks: 1}
		for i := range intervalsInHour {
			day := (float64(hour) + float64(i)/intervalsInHour) / hoursPerDay
			at := func(c curve, otherwise float64) uint64 {
				share := otherwise
				if c != nil {
					share = c(day) + l.noise*(2*random.Float64()-1)
				}
				if share >= 1 {
					s.end = min(s.end, day)
				}
				return uint64(max(0, share) * capacity)
			}
			p := l.pointAt(day, at)
			s.intervals = append(s.intervals, p)
			if p != nil {
				points = append(points, p)
				task.TaskAnonymousPeak = max(task.TaskAnonymousPeak, at(l.anonymous, 0.1))
				task.Memory += (p.Memory - capacity/20) / intervalsInHour
				task.Cpus += p.Cpus * 0.9 / intervalsInHour
			}
		}
		s.hours = append(s.hours, meanOf(points))
		s.task = append(s.task, task)
	}
	return s
}

func (l load) pointAt(day float64, at func(c curve, otherwise float64) uint64) *api.HostPoint {
	if l.isDown != nil && l.isDown(day) {
		return nil
	}
	disk := &api.DiskPoint{
		Path: "/", Used: at(l.disk, 0.1), Total: capacity, InodesUsed: at(l.inodes, 0.1), InodesTotal: capacity,
	}
	disk.UsedPeak = disk.Used
	if l.unusedImages != nil {
		disk.UnusedImages = min(uint64(l.unusedImages(day)*capacity), disk.Used)
	}
	p := &api.HostPoint{
		Cpus: 0.2, CpusTotal: cpus, Memory: at(l.memory, 0.3), MemoryTotal: capacity, Disks: []*api.DiskPoint{disk},
	}
	p.MemoryPeak = p.Memory
	if l.cpu != nil {
		p.Cpus = float32(l.cpu(day) * cpus)
	}
	if l.pressure != nil {
		p.MemoryPressure = new(float32(l.pressure(day)))
	}
	return p
}

// meanOf returns the point of an hour, or nil if it has no intervals.
func meanOf(points []*api.HostPoint) *api.HostPoint {
	if len(points) == 0 {
		return nil
	}
	n := uint64(len(points))
	disk := &api.DiskPoint{Path: "/", Total: capacity, InodesTotal: capacity}
	hour := &api.HostPoint{CpusTotal: cpus, MemoryTotal: capacity, Disks: []*api.DiskPoint{disk}}
	for _, p := range points {
		hour.Cpus += p.Cpus / float32(n)
		hour.Memory += p.Memory / n
		hour.MemoryPeak = max(hour.MemoryPeak, p.MemoryPeak)
		disk.Used += p.Disks[0].Used / n
		disk.UsedPeak = max(disk.UsedPeak, p.Disks[0].UsedPeak)
		disk.InodesUsed += p.Disks[0].InodesUsed / n
		disk.UnusedImages += p.Disks[0].UnusedImages / n
	}
	disk.Consumers = []*api.Consumer{volumeOf(disk)}
	return hour
}

// volumeOf returns the volume that has all of a disk's data but a twentieth.
func volumeOf(d *api.DiskPoint) *api.Consumer {
	return &api.Consumer{
		Kind: api.ConsumerVolume, Service: service, Name: "shop/data",
		Amount: d.Used - min(d.Used, capacity/20), Files: d.InodesUsed - min(d.InodesUsed, capacity/20),
	}
}

// evidenceAt returns what the node knows at the start of an hour, or nil if it is down.
func (s *simulation) evidenceAt(hour int) *Evidence {
	now := s.intervals[hour*intervalsInHour]
	if now == nil {
		return nil
	}
	disk := proto.CloneOf(now.Disks[0])
	disk.Consumers = []*api.Consumer{volumeOf(disk)}
	version := &api.VersionHistory{Service: service}
	ev := &Evidence{
		Now: monday.Add(time.Duration(hour) * time.Hour),
		Hourly: &api.NodeHistory{
			Host: lastSteps(s.hours[:hour], HourlySteps), Versions: []*api.VersionHistory{version},
		},
		Recent: lastSteps(s.intervals[:hour*intervalsInHour], RecentSteps),
		Disks:  []Disk{{DiskPoint: disk}},
		Limits: map[string]uint64{service: capacity},
	}
	for _, p := range ev.Hourly.Host {
		task := s.task[hour-(HourlySteps-1)+int(p.Step)]
		task.Step = p.Step
		version.Points = append(version.Points, task)
	}
	return ev
}

// lastSteps numbers the last points as the complete steps of a range.
func lastSteps(all []*api.HostPoint, steps int) (points []*api.HostPoint) {
	for step := range steps - 1 {
		if i := len(all) - (steps - 1) + step; i >= 0 && all[i] != nil {
			all[i].Step = uint32(step)
			points = append(points, all[i])
		}
	}
	return points
}

// alarm is a shortage from its first report until its end.
type alarm struct {
	*api.Shortage         // as it was first reported
	began, ended  float64 // days; ended is 0 if it lasts
}

// alarms plays the simulation hour by hour, until a resource runs out.
func (s *simulation) alarms() (all []*alarm) {
	var reported []*api.Shortage
	for hour := 0; float64(hour) < s.end*hoursPerDay; hour++ {
		ev := s.evidenceAt(hour)
		if ev == nil {
			continue
		}
		ev.Reported = reported
		reported = ev.Shortages()
		day := float64(hour) / hoursPerDay
		for _, found := range reported {
			if ev.reported(found) == nil {
				all = append(all, &alarm{Shortage: found, began: day})
			}
		}
		ev.Reported = reported
		for _, a := range all {
			if a.ended == 0 && ev.reported(a.Shortage) == nil {
				a.ended = day
			}
		}
	}
	return all
}
