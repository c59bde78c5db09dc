package agent

import (
	"context"
	"maps"
	"slices"
	"time"

	"orch/agent/forecast"
	"orch/agent/history"
	"orch/agent/space"
	"orch/agent/task"
	"orch/agent/usage"
	"orch/agent/worker"
	"orch/engine/api"
)

// recording is what the loop that records usage remembers from one sample to the next.
type recording struct {
	consumersAt map[string]time.Time // the hour in which a disk's consumers were last recorded, by its path
	began       time.Time
	lastReview  review
}

// record adds a sample to the last hour and to the history, and reviews the node's shortages if that is due.
func (a *Agent) record(ctx context.Context, r *recording, u *api.NodeUsage) {
	now := u.Time.AsTime()
	change := a.lastHour.Add(u, a.totals(ctx))
	started := a.worker.Started()
	disks := a.space.Sample(ctx, tasksOf(started))
	sample := history.Sample{
		Time: now, Seconds: change.Seconds, CPUs: change.CPUs, CPUsTotal: u.Cpus,
		Memory: u.MemoryUsed, MemoryTotal: u.MemoryTotal, MemoryPressure: a.usage.MemoryPressure(),
		Tasks:   taskSamples(u, change, started),
		Traffic: a.trafficSamples(change), TrafficSeconds: change.TrafficSeconds,
	}
	var points []*api.DiskPoint
	for _, d := range disks {
		points = append(points, a.diskPoint(d))
		point := a.diskPoint(d)
		point.Consumers = r.consumersToRecord(d, now)
		sample.Disks = append(sample.Disks, point)
	}
	a.mu.Lock()
	a.disks = points
	a.mu.Unlock()
	ended := a.history.Add(sample)
	running := slices.Sorted(maps.Keys(a.worker.Processes()))
	a.reviewShortages(ctx, r, review{at: now, disks: disks, tasks: running}, ended, started)
}

func tasksOf(started []worker.StartedTask) []*task.Task {
	all := make([]*task.Task, len(started))
	for i, t := range started {
		all[i] = t.Task
	}
	return all
}

func taskSamples(u *api.NodeUsage, change usage.Change, started []worker.StartedTask) (all []history.TaskSample) {
	versions := make(map[string]history.Version, len(started))
	for _, t := range started {
		// An operator's console says nothing about what the service needs.
		if !t.Console {
			versions[t.ID] = history.Version{Service: t.ServiceID(), StackCreated: t.StackCreated, Hash: t.Version}
		}
	}
	for _, t := range u.Tasks {
		if version, isKnown := versions[t.TaskId]; isKnown {
			all = append(all, history.TaskSample{
				Version: version, CPUs: change.TaskCPUs[t.TaskId], Memory: t.Memory, Anonymous: t.MemoryAnonymous,
			})
		}
	}
	return all
}

func (a *Agent) trafficSamples(change usage.Change) (all []history.TrafficSample) {
	for _, t := range change.Traffic {
		created := a.plane.StackCreatedAt(t.Service).AsTime().UnixNano() // 0 if it isn't known
		all = append(all, history.TrafficSample{
			Version:  history.Version{Service: t.Service, StackCreated: created, Hash: t.Version},
			Failures: t.Failures, Latency: t.Latency,
		})
	}
	return all
}

// diskPoint returns the present state of a disk, without its consumers.
func (a *Agent) diskPoint(d space.Disk) *api.DiskPoint {
	p := &api.DiskPoint{
		Path: d.Path, Used: d.Used, Total: d.Used + d.Free, InodesUsed: d.InodesUsed, InodesTotal: d.Inodes,
	}
	if d.HasImages {
		// Images that share layers may add up to more than the disk has. They can't be more than tasks leave.
		ofTasks, _ := d.OfTasks()
		p.UnusedImages = min(a.cleaner.UnusedSize(), d.Used-min(ofTasks, d.Used))
	}
	return p
}

// consumersToRecord returns the largest consumers of a disk once an hour, and otherwise none.
func (r *recording) consumersToRecord(d space.Disk, now time.Time) []*api.Consumer {
	hour := now.Truncate(time.Hour)
	if !d.IsMeasured || r.consumersAt[d.Path].Equal(hour) {
		return nil
	}
	if r.consumersAt == nil {
		r.consumersAt = map[string]time.Time{}
	}
	r.consumersAt[d.Path] = hour
	return forecast.LargestConsumers(d.Consumers)
}
