package review

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state"
	"orch/internal/span"
	"orch/internal/traffic"
)

// baselineWindow is the window of the query for the old version. Proxies add earlier requests to every window.
const baselineWindow = 5 * time.Minute

// Ask returns what the nodes have counted, and the ids of the nodes that haven't responded.
type Ask func(*api.TrafficQuery) (counts []*api.TrafficCount, silent []string)

// Count is the requests to both versions of a rollout, through all nodes.
type Count struct {
	at           time.Time
	current, old traffic.Version
	lastFailure  string
	silent       []string
	isUsable     bool
}

// CountRequests counts the requests for a rollout's review. It takes a single query unless some have failed.
func CountRequests(v state.View, r *api.Rollout, now time.Time, ask Ask) Count {
	query := func(version string, window time.Duration) *api.TrafficQuery {
		return &api.TrafficQuery{Service: r.ServiceId, Version: version, Window: durationpb.New(window), ByTask: true}
	}
	// Older proxies only have a window's sums, so the window must not reach into an earlier deployment of the version.
	start := r.CreatedAt.AsTime()
	window := max(min(rollout.WholeWindow(v, r, now), now.Sub(start)), time.Second)
	counts, silent := ask(query(r.ToVersion, window))
	c := Count{
		at: now, current: traffic.VersionOf(counts, window, now).Since(start), lastFailure: lastFailure(counts),
		silent: silent, isUsable: len(counts) > 0,
	}
	if r.FromVersion == "" || c.current.Timeline().Sum().Failures() == 0 {
		return c
	}
	oldCounts, _ := ask(query(r.FromVersion, baselineWindow))
	c.old = traffic.VersionOf(oldCounts, baselineWindow, now)
	c.isUsable = len(oldCounts) >= len(counts) // otherwise, the requests that excuse the new version may be missing
	return c
}

// quietTime is how long requests must have succeeded before their failures count as over, and not as a pause.
const quietTime = 30 * time.Second

// ServesSince returns when the new version failed its last request, or the zero time if it may still fail some.
func (c Count) ServesSince() time.Time {
	at, haveEnded := c.current.FailuresEndedAt()
	if !haveEnded || c.at.Sub(at) < quietTime || len(c.silent) > 0 {
		return time.Time{}
	}
	return at
}

// lastFailure returns why the newest failed request has failed, or "".
func lastFailure(counts []*api.TrafficCount) (why string) {
	var newest *api.TrafficSecond
	for _, count := range counts {
		for _, task := range count.GetTasks() {
			for _, second := range task.Seconds {
				isNewer := newest == nil || second.AgeMs < newest.AgeMs
				if isNewer && second.Failed+second.Abandoned > 0 {
					newest = second
					why = task.LastFailure
				}
			}
		}
	}
	return why
}

// applyExcuses notes the outages that aren't the new version's fault, and returns its requests since they ended.
func (p *progress) applyExcuses(v state.View, c Count) traffic.Version {
	_, until := rollout.ExcusedUntil(v, p.rollout, c.at)
	p.excusedUntil = span.Later(p.excusedUntil, until)
	for _, op := range p.rollout.Journal {
		// A watch could compare both versions side by side, so it knows better.
		p.excusedUntil = span.Later(p.excusedUntil, op.Watch.GetClearedAt().AsTime())
		p.excusedUntil = span.Later(p.excusedUntil, op.Watch.GetExcusedUntil().AsTime())
	}
	if !p.hasRecovered {
		p.excuseSharedOutage(c)
	}
	requests := c.current.Since(p.excusedUntil)
	for task := range requests {
		node := v.Node(v.Task(task).GetNodeId())
		if node.GetStatus() == api.NodeDown {
			p.lostUntil[task] = c.at.Add(p.interval) // it may be down until just before the next count
		}
		requests[task] = requests[task].Since(p.lostUntil[task])
		if slices.Contains(c.silent, node.GetId()) {
			p.silentAt[task] = c.at
		}
		requests.ExcuseUnreachable(task, p.silentAt[task])
	}
	return requests
}

// excuseSharedOutage excuses the rest of an outage in which a watch has seen the old version fail too. Once the old
// tasks are gone, it would look like the new version's fault.
func (p *progress) excuseSharedOutage(c Count) {
	last := sharedOutageIn(p.rollout)
	if last == nil {
		return
	}
	end, hasRecovered := c.current.Since(last.At.AsTime()).RecoveredAt()
	if !hasRecovered {
		end = c.at.Add(time.Second) // includes the current second
	}
	p.excusedUntil = span.Later(p.excusedUntil, end)
	p.hasRecovered = hasRecovered
}

// sharedOutageIn returns the count in which a rollout has last seen both versions fail, or nil.
func sharedOutageIn(r *api.Rollout) *api.Sample {
	for _, op := range slices.Backward(r.Journal) {
		if !state.IsWatch(op) || len(op.Samples) == 0 {
			continue
		}
		sample := op.Samples[0]
		if sample.Finding == api.FindingBothFailing {
			return sample
		}
		if op.Kind == api.OpWatch {
			return nil // a standby rechecks its failures, so its last count decides
		}
		// A wait has no recheck, but old tasks that serve beside the new ones.
		if 2*sample.OldFailures > sample.OldRequests {
			return sample
		}
	}
	return nil
}
