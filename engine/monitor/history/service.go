package history

import (
	"cmp"
	"maps"
	"slices"

	"orch/engine/api"
)

// serviceSums is what the nodes have reported about one service so far.
type serviceSums struct {
	service  *api.Service
	limits   map[string]uint64 // see memoryLimits; nil until a node reports the service
	steps    []stepSum         // nil until a node reports the service
	total    sum
	versions map[string]*versionSum
}

// stepSum is one step of a service. Only the nodes that have run or served it at some time in the range count for its
// flags: another node's records don't show that the service was idle, and its gaps hide nothing that is known.
type stepSum struct {
	sum
	isActive   bool // it had tasks or requests
	isRecorded bool // by some node
	isPartial  bool // some node lacks it
	limit      commonLimit
}

type versionSum struct {
	sum
	version  string
	isActive []bool // by step
}

// add adds a node's history of one version.
func (s *serviceSums) add(h *api.VersionHistory, c coverage) {
	steps := len(c.seconds)
	if s.steps == nil {
		s.steps = make([]stepSum, steps)
		s.versions = map[string]*versionSum{}
	}
	for i := range s.steps {
		s.steps[i].isRecorded = s.steps[i].isRecorded || c.seconds[i] > 0
		s.steps[i].isPartial = s.steps[i].isPartial || c.isLacking[i]
	}
	for _, p := range h.Points {
		if int(p.Step) >= steps || c.seconds[p.Step] == 0 {
			continue // a faulty answer must not crash the engine
		}
		seconds := c.seconds[p.Step]
		s.steps[p.Step].add(p, seconds)
		s.steps[p.Step].isActive = true
		s.total.add(p, seconds)
		if p.Tasks > 0 { // otherwise the node has only forwarded requests
			s.steps[p.Step].limit.add(s.limits[h.Version])
		}
		if h.Version == "" {
			continue // these requests have found no task
		}
		version := s.versions[h.Version]
		if version == nil {
			version = &versionSum{version: h.Version, isActive: make([]bool, steps)}
			s.versions[h.Version] = version
		}
		version.add(p, seconds)
		version.isActive[p.Step] = true
	}
}

// history returns the service's part of a report. releases are the marks of the kept releases that have changed it.
func (s *serviceSums) history(r Range, releases []*api.HistoryMark) *api.ServiceHistory {
	h := &api.ServiceHistory{Service: s.service.Id}
	for i := range s.steps {
		step := &s.steps[i]
		// The time before a service was created would otherwise count as idle, and lower its means.
		isBeforeCreation := !step.isActive && !r.start(i+1).After(s.service.CreatedAt.AsTime())
		if !step.isRecorded || isBeforeCreation {
			continue
		}
		p := step.point(i, 1)
		p.Partial = step.isPartial
		p.TaskMemoryLimit = step.limit.bytes
		h.Points = append(h.Points, p)
	}
	if len(h.Points) > 0 {
		h.Total = s.total.point(int(h.Points[0].Step), len(h.Points))
		h.Total.Partial = slices.ContainsFunc(h.Points, (*api.ServicePoint).GetPartial)
	}
	versions := slices.SortedFunc(maps.Values(s.versions), func(a, b *versionSum) int {
		return cmp.Or(
			cmp.Compare(slices.Index(a.isActive, true), slices.Index(b.isActive, true)),
			cmp.Compare(firstRelease(releases, a.version), firstRelease(releases, b.version)),
			cmp.Compare(a.version, b.version))
	})
	for _, version := range versions {
		h.Versions = append(h.Versions, s.summarize(version, firstRelease(releases, version.version)))
	}
	h.Marks = marks(r, releases, s.versionChanges(r, versions))
	return h
}

func (s *serviceSums) summarize(v *versionSum, release uint64) *api.VersionSummary {
	summary := &api.VersionSummary{Version: v.version, Release: release}
	activeSteps := 0
	isPartial := false
	for step, isActive := range v.isActive {
		if isActive {
			activeSteps++
			summary.LastStep = uint32(step)
			isPartial = isPartial || s.steps[step].isPartial
		}
	}
	summary.Total = v.point(slices.Index(v.isActive, true), activeSteps)
	summary.Total.Partial = isPartial
	return summary
}
