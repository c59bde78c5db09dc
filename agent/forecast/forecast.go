// Package forecast finds the resources that a node lacks, or will lack within a week, from its history. It is pure.
//
// A forecast that is often wrong gets ignored, so each rule here first excludes a healthy shape of load. DESIGN.md
// lists them, and the tests play 30 days of each.
package forecast

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/internal/span"
)

// The ranges of the history that Shortages needs. Each ends with the step that is still being recorded.
const (
	HourlySteps = 17*24 + 1
	RecentSteps = int(span.Day/api.HistoryInterval) + 1
)

// Evidence is what a node knows about its resources.
type Evidence struct {
	Now    time.Time
	Hourly *api.NodeHistory // HourlySteps of an hour, with the services that have tasks here
	Recent []*api.HostPoint // RecentSteps of api.HistoryInterval
	Disks  []Disk
	// Limits has the memory limits of the services that have had a task here for at least LeakAge, by id.
	Limits map[string]uint64
	// Reported has the shortages that the node reports so far. They stay for longer than they would begin, so that one
	// near a threshold doesn't come and go.
	Reported []*api.Shortage
}

// Disk is the present state of a disk.
type Disk struct {
	*api.DiskPoint // with all its consumers
	IsNearlyFull   bool
	LacksInodes    bool
	HasImages      bool
}

// Shortages returns the shortages of a node, always in the same order.
func (ev *Evidence) Shortages() []*api.Shortage {
	var all []*api.Shortage
	for _, d := range ev.Disks {
		all = append(all, ev.lackOfSpace(d), ev.lackOfInodes(d))
	}
	leaks := ev.leaks()
	all = append(all, leaks...)
	all = append(all, ev.lackOfMemory(leaks), ev.lackOfCPUs())
	all = slices.DeleteFunc(all, func(s *api.Shortage) bool { return s == nil })
	for _, s := range all {
		s.MeasuredAt = timestamppb.New(ev.Now)
	}
	return all
}

// reported returns what has been reported about the same resource as s, or nil.
func (ev *Evidence) reported(s *api.Shortage) *api.Shortage {
	for _, other := range ev.Reported {
		if isSameResource(s, other) {
			return other
		}
	}
	return nil
}

func isSameResource(a, b *api.Shortage) bool {
	return a.Resource == b.Resource && a.Path == b.Path && a.Service == b.Service
}

// startOfHour returns when a step of Hourly began.
func (ev *Evidence) startOfHour(step int) time.Time {
	return ev.Now.Truncate(time.Hour).Add(time.Duration(step-HourlySteps+1) * time.Hour)
}

// IsOutdated reports whether the shortages that a node has reported must be replaced with some that it has just found.
// Each report is an entry in the engines' log, so figures that have hardly changed are kept.
func IsOutdated(reported, found []*api.Shortage) bool {
	return !slices.EqualFunc(reported, found, func(old, s *api.Shortage) bool {
		isEquallyFull := old.NearlyFull == s.NearlyFull && old.IsExhausted() == s.IsExhausted()
		isSameNews := isEquallyFull && (old.EndsAt == nil) == (s.EndsAt == nil)
		hasSameUse := old.Total == s.Total && max(old.Used, s.Used)-min(old.Used, s.Used) < s.Total/100
		isRecent := s.MeasuredAt.AsTime().Sub(old.MeasuredAt.AsTime()).Abs() < time.Hour
		isSameShortage := isSameResource(old, s) && hasSameCulprit(old, s)
		hasSameFigures := hasSameUse && isRecent
		return isSameShortage && isSameNews && hasSameFigures
	})
}

func hasSameCulprit(a, b *api.Shortage) bool {
	if len(a.Consumers) == 0 || len(b.Consumers) == 0 {
		return len(a.Consumers) == len(b.Consumers)
	}
	first, other := a.Consumers[0], b.Consumers[0]
	return isSameConsumer(first, other) && first.TaskEnded == other.TaskEnded
}
