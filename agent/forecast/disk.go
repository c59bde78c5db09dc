package forecast

import (
	"cmp"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// diskMeasure says how one of a disk's two resources is read from its points.
type diskMeasure struct {
	used       func(*api.DiskPoint) uint64
	ofConsumer func(*api.Consumer) uint64
}

var (
	bytes  = diskMeasure{(*api.DiskPoint).GetUsed, (*api.Consumer).GetAmount}
	inodes = diskMeasure{(*api.DiskPoint).GetInodesUsed, (*api.Consumer).GetFiles}
)

// cleanedFrom is the share of a disk from which on the removal of images may hide the growth of other data.
const cleanedFrom = 0.75

func (ev *Evidence) lackOfSpace(d Disk) *api.Shortage {
	// Unused images are removed before they fill a disk, so they don't count.
	lasting := func(p *api.DiskPoint) uint64 { return p.Used - min(p.UnusedImages, p.Used) }
	lastingPeak := func(p *api.DiskPoint) uint64 { return p.UsedPeak - min(p.UnusedImages, p.UsedPeak) }
	g := gauge{
		used: float64(lasting(d.DiskPoint)), total: float64(d.Total),
		hourly: diskSeries(ev.Hourly.Host, HourlySteps, d.Path, lasting),
		peaks:  diskSeries(ev.Hourly.Host, HourlySteps, d.Path, lastingPeak),
		recent: diskSeries(ev.Recent, RecentSteps, d.Path, lasting),
	}
	// Images that share layers count more than once, so their removal looks as if the rest had grown.
	if float64(d.Used) < cleanedFrom*float64(d.Total) {
		g.atMost = diskSeries(ev.Hourly.Host, HourlySteps, d.Path, bytes.used)
	}
	s := &api.Shortage{
		Resource: api.ResourceDisk, Path: d.Path, Used: d.Used, Total: d.Total, NearlyFull: d.IsNearlyFull,
	}
	return ev.judgeDisk(s, g, d, bytes)
}

func (ev *Evidence) lackOfInodes(d Disk) *api.Shortage {
	if d.InodesTotal == 0 {
		return nil
	}
	if d.IsNearlyFull {
		return nil // XFS and ZFS make inodes from free space, so a lack of them would only be its result
	}
	hourly := diskSeries(ev.Hourly.Host, HourlySteps, d.Path, inodes.used)
	g := gauge{
		used: float64(d.InodesUsed), total: float64(d.InodesTotal), hourly: hourly, peaks: hourly,
		recent: diskSeries(ev.Recent, RecentSteps, d.Path, inodes.used),
	}
	s := &api.Shortage{
		Resource: api.ResourceInodes, Path: d.Path, Used: d.InodesUsed, Total: d.InodesTotal, NearlyFull: d.LacksInodes,
	}
	return ev.judgeDisk(s, g, d, inodes)
}

// judgeDisk completes a shortage, or returns nil if the disk has enough of that resource.
func (ev *Evidence) judgeDisk(s *api.Shortage, g gauge, d Disk, measure diskMeasure) *api.Shortage {
	t := g.trend(ev.reported(s))
	if !t.exists() && !s.NearlyFull {
		return nil
	}
	t.describe(s, ev.Now)
	s.HasImages = d.HasImages
	before, step := ev.earlierDisk(d.Path, cmp.Or(t.hours, hoursPerDay))
	if before != nil {
		s.ComparedTo = timestamppb.New(ev.startOfHour(step))
		s.Growth = s.Used - min(measure.used(before), s.Used)
	}
	for _, c := range d.Consumers {
		now := proto.CloneOf(c)
		now.Amount = measure.ofConsumer(c)
		now.Files = 0
		if before != nil {
			now.Growth = now.Amount - min(earlierAmount(before, c, measure), now.Amount)
		}
		s.Consumers = append(s.Consumers, now)
	}
	s.Consumers = culprits(s)
	return s
}

func diskSeries(points []*api.HostPoint, steps int, path string, value func(*api.DiskPoint) uint64) series {
	return hostSeries(points, steps, func(p *api.HostPoint) float64 {
		if d := diskAt(p, path); d != nil {
			return float64(value(d))
		}
		return math.NaN()
	})
}

func diskAt(p *api.HostPoint, path string) *api.DiskPoint {
	if i := slices.IndexFunc(p.Disks, func(d *api.DiskPoint) bool { return d.Path == path }); i >= 0 {
		return p.Disks[i]
	}
	return nil
}

// earlierDisk returns the oldest point of a disk that has consumers and is at most some hours old, with its step. It
// returns nil if there is none before the last hour, as on a new node.
func (ev *Evidence) earlierDisk(path string, hours int) (*api.DiskPoint, int) {
	for _, p := range ev.Hourly.Host {
		age := HourlySteps - 1 - int(p.Step)
		if d := diskAt(p, path); age <= hours && age > 1 && len(d.GetConsumers()) > 0 {
			return d, int(p.Step)
		}
	}
	return nil, 0
}

// earlierAmount returns how much of a disk a consumer took up in an earlier point.
func earlierAmount(before *api.DiskPoint, c *api.Consumer, measure diskMeasure) uint64 {
	var amounts []uint64
	for _, old := range before.Consumers {
		if isSameConsumer(old, c) {
			return measure.ofConsumer(old)
		}
		amounts = append(amounts, measure.ofConsumer(old))
	}
	if len(amounts) < recordedConsumers {
		return 0 // the point lists all that there were, so this one is new
	}
	// It may have been too small to be listed. Assuming the most that it can have been never blames it wrongly.
	slices.Sort(amounts)
	return amounts[len(amounts)-recordedConsumers]
}
