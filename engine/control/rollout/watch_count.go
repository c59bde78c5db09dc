package rollout

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
	"orch/internal/traffic"
)

// headStart is how long before a watch a request may have begun, and still count toward the strategy's `enough`. It
// isn't compared, because the versions had other shares then.
const headStart = 2 * time.Second

// Count is what a probe of type count has to find out.
type Count struct {
	traffic.Question
	NewVersion, OldVersion string
	IsMirrored             bool // the new version only gets copies of requests, so those are compared
	// IgnoresRefusals leaves out the attempts that no client has noticed, as when a task doesn't listen yet.
	IgnoresRefusals bool
	Now             time.Time
	// Baseline is what the previous count knew of the old version. It stands in if the proxies have restarted since.
	Baseline *api.TrafficCount
	// Tasks are the service's tasks, and SilentAt has when their nodes last failed to answer, by node id.
	Tasks    []*api.Task
	SilentAt map[string]time.Time
}

// Windows returns how far back the requests to both versions are needed. Nodes add a baseline of earlier ones.
func (c *Count) Windows() (toNew, toOld time.Duration) {
	window := min(max(c.Now.Sub(c.Since), 0), maxCountWindow)
	if c.Method.UsesBaseline() {
		return window, maxCountWindow
	}
	return window, window
}

// Judge returns the result of the probe, given what nodes have counted for the Windows, and which ones were silent.
func (c *Count) Judge(toNew, toOld []*api.TrafficCount, silent []string) *api.Sample {
	window, oldWindow := c.Windows()
	newVersion, oldVersion := traffic.VersionOf(toNew, window, c.Now), traffic.VersionOf(toOld, oldWindow, c.Now)
	if len(oldVersion) == 0 && c.Method.UsesBaseline() {
		oldVersion = traffic.VersionOf([]*api.TrafficCount{c.Baseline}, oldWindow, c.Since)
	}
	for _, t := range c.Tasks {
		silentAt := c.SilentAt[t.NodeId]
		if slices.Contains(silent, t.NodeId) {
			silentAt = c.Now
		}
		newVersion.ExcuseUnreachable(t.Id, silentAt)
		oldVersion.ExcuseUnreachable(t.Id, silentAt)
	}
	if c.IgnoresRefusals {
		newVersion = newVersion.SeenByClients()
	}
	verdict := traffic.Judge(c.Question, newVersion, oldVersion)
	if c.Method == traffic.SideBySide && verdict.Finding == "" {
		verdict.New = newVersion.Since(c.Since.Add(-headStart)).Timeline().Sum()
		verdict.Old = oldVersion.Since(c.Since.Add(-headStart)).Timeline().Sum()
	}
	return sampleOf(verdict, silent)
}

func sampleOf(verdict traffic.Verdict, silent []string) *api.Sample {
	sample := &api.Sample{
		Ok: true, Finding: verdict.Finding, SilentNodes: silent, Reason: failureDetails(verdict),
		Requests: uint64(verdict.New.Requests() - verdict.New.Fresh), Failures: uint64(verdict.New.Failures()),
		OldRequests: uint64(verdict.Old.Requests() - verdict.Old.Fresh), OldFailures: uint64(verdict.OldFailures()),
		Served: uint64(verdict.New.Served + verdict.New.Slow),
	}
	if verdict.HasUsualStalls() {
		sample.Failures, sample.OldFailures = uint64(verdict.New.Errors()), uint64(verdict.Old.Errors())
	}
	return sample
}

// count returns a new count for a watch, or nil if the requests are still being counted. If counting fails, the sample
// is bad and keeps the previous numbers.
func (s *step) count(op *api.Op, last *api.Sample) *api.Sample {
	count := s.nextCount(op)
	count.Baseline = &api.TrafficCount{Requests: last.OldRequests, Failures: last.OldFailures}
	got := &api.Sample{Reason: "this engine can't run probes"}
	if s.world.Prober != nil {
		// The prober caches its results by key, so the time of the last count makes each count a new probe.
		key := fmt.Sprintf("%s/%d", s.opKey(op), last.At.AsTime().UnixNano())
		got = s.world.Prober.Probe(key, ProbeOf{Probe: op.Probe, Service: s.svc.Id, Count: count})
	}
	if got == nil {
		return nil
	}
	sample := proto.CloneOf(got)
	if got.Ok {
		sample.SilentNodes = s.withLostNodes(sample.SilentNodes)
		sample.Reason = s.describeCount(op, sample, s.now.Sub(count.Since))
	} else {
		sample = proto.CloneOf(last)
		sample.Ok, sample.Reason = false, "cannot count the requests: "+got.Reason
	}
	sample.At = timestamppb.New(s.now)
	return sample
}

// withLostNodes adds the nodes that have gone down during the rollout to the ids of the silent ones. They aren't asked
// any more, but clients may still reach them.
func (s *step) withLostNodes(silent []string) []string {
	for _, n := range s.view.Nodes() {
		isLost := n.Status == api.NodeDown && n.StatusSince.AsTime().After(s.rollout.CreatedAt.AsTime())
		if isLost && !slices.Contains(silent, n.Id) {
			silent = append(silent, n.Id)
		}
	}
	return silent
}

func (s *step) nextCount(op *api.Op) *Count {
	c := &Count{
		NewVersion: s.rollout.ToVersion, OldVersion: s.rollout.FromVersion, Now: s.now,
		IsMirrored: state.TrafficOf(s.rollout).Mirror > 0, IgnoresRefusals: op.Kind == api.OpWaitHealthy,
		Tasks: s.view.TasksOf(s.svc.Id), SilentAt: map[string]time.Time{},
	}
	for node, at := range op.Watch.SilentAt {
		c.SilentAt[node] = at.AsTime()
	}
	c.Method, c.Since = s.comparison(op)
	// What a version has failed in an earlier deployment, or before an operator's retry, is not on its record.
	c.RecordSince = span.Later(s.rollout.Journal[0].BegunAt.AsTime(), op.Watch.ExcusedUntil.AsTime())
	c.Margin = op.Probe.GetMargins()[api.TrafficErrorRate]
	return c
}

// comparison returns how a watch compares the versions now, and from when on.
func (s *step) comparison(op *api.Op) (traffic.Method, time.Time) {
	if op.Kind == api.OpWaitHealthy {
		return s.comparisonInWait(op)
	}
	if since := op.Watch.RecheckSince; since != nil {
		return traffic.Recheck, since.AsTime().Add(shiftTime)
	}
	// A watch that is resumed begins again, but what has failed during the pause still counts. There is always an op
	// before it, as each journal starts with "begin".
	since := s.rollout.Journal[len(s.rollout.Journal)-2].EndedAt.AsTime()
	if !state.IsStandingBy(s.rollout) {
		if state.TrafficOf(s.rollout).Steered {
			since = op.BegunAt.AsTime() // during a pause, only the old version had requests
		}
		return traffic.SideBySide, span.Later(since, s.now.Add(-maxCountWindow))
	}
	if op.Watch.ClearedAt == nil && s.canRecheck() {
		return traffic.Screening, since // even if a dependency is down, as the old version may do without it
	}
	since = span.Later(since, op.Watch.ExcusedUntil.AsTime())
	return traffic.WithBaseline, span.Later(since, op.Watch.ClearedAt.AsTime())
}

// progressOf returns what a watch remembers, with the outages that the state shows now. A new watch takes over the
// excuses of the previous one, because the new version's record spans them all.
func (s *step) progressOf(op *api.Op) *api.WatchProgress {
	progress := op.Watch
	if progress == nil {
		previous := proto.CloneOf(s.previousProgress())
		progress = &api.WatchProgress{
			Dependency: previous.GetDependency(), ExcusedUntil: previous.GetExcusedUntil(),
			SilentAt: previous.GetSilentAt(),
		}
	}
	if dependency, until := ExcusedUntil(s.view, s.rollout, s.now); until.After(progress.ExcusedUntil.AsTime()) {
		progress.Dependency, progress.ExcusedUntil = dependency, timestamppb.New(until)
	}
	for _, t := range s.view.TasksOf(s.svc.Id) {
		if n := s.view.Node(t.NodeId); n != nil && n.Status != api.NodeUp { // it isn't even asked
			s.markSilent(progress, n.Id)
		}
	}
	return progress
}

func (s *step) previousProgress() *api.WatchProgress {
	for _, op := range slices.Backward(s.rollout.Journal) {
		if op.Watch != nil {
			return op.Watch
		}
	}
	return nil
}

func (s *step) markSilent(progress *api.WatchProgress, nodes ...string) {
	for _, node := range nodes {
		if progress.SilentAt == nil {
			progress.SilentAt = map[string]*timestamppb.Timestamp{}
		}
		progress.SilentAt[node] = timestamppb.New(s.now)
	}
}
