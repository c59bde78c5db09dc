// Package review follows each deployed version of a service until requests have tested it, whatever its strategy. It
// marks the release of a version that fails them, and notes on the service while nearly all of them fail. It never
// rolls back, and stores nothing about a good release. The package is pure; package reviewloop runs it on the leader.
package review

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

const (
	// A version is tested once its rollout has been over for testTime, and it has had testRequests.
	testTime     = 10 * time.Minute
	testRequests = 100
	// maxReviewTime is how long after its rollout a version with fewer requests is followed.
	maxReviewTime = 24 * time.Hour

	// detectionTime is how long a health check with the default settings may take to find that a dependency is down.
	detectionTime = 45 * time.Second

	// countEvery is how often the requests to a version are counted while it is new, or has just had failures.
	countEvery = 5 * time.Second
	// countQuietEvery replaces it for other versions.
	countQuietEvery = 30 * time.Second
)

// Reviewer decides which versions need a count, and what follows from it. The zero value is ready, so a new leader
// starts from the state. It is not safe for concurrent use.
type Reviewer struct {
	reviews map[string]*progress // by the id of the rollout
}

// progress is what is remembered between the counts for one rollout.
type progress struct {
	rollout      *api.Rollout
	countedAt    time.Time // zero: never
	interval     time.Duration
	wasJudged    bool
	isOver       bool
	hasServed    bool                 // any request, even one that has left the nodes' records
	hasRecovered bool                 // from an outage that it has shared with the old version
	badSince     time.Time            // all counts since then have found it bad; zero: the latest hasn't
	excusedUntil time.Time            // earlier requests don't count, as a dependency was down
	lostUntil    map[string]time.Time // likewise by the id of a task, as its node was down
	silentAt     map[string]time.Time // by the id of a task: when its node last failed to respond
}

// Next makes all counts that are due, one after another, and returns the commands that follow from them.
func (rv *Reviewer) Next(v state.View, now time.Time, ask Ask) (commands []*api.Command) {
	due, changes := rv.Due(v, now)
	for _, r := range due {
		if change := rv.Decide(v, r, CountRequests(v, r, now, ask)); change != nil {
			changes = append(changes, change)
		}
	}
	for _, change := range changes {
		commands = append(commands, &api.Command{Kind: &api.Command_PutReview{PutReview: change}})
	}
	return commands
}

// Due returns the rollouts whose requests should be counted, most urgent first, and the changes that need no count.
func (rv *Reviewer) Due(v state.View, now time.Time) (due []*api.Rollout, changes []*api.PutReview) {
	if v.Cluster().GetVersion() < state.KeepsRegressions {
		return nil, nil
	}
	isFollowed := map[string]bool{}
	for _, svc := range v.Services() {
		r := DeployedBy(v, svc)
		if svc.Failing != nil && svc.Failing.Version != r.GetToVersion() {
			changes = append(changes, &api.PutReview{ServiceId: svc.Id})
		}
		if r != nil && (timeSinceEnd(r, now) < maxReviewTime || svc.Failing != nil) {
			isFollowed[r.Id] = true
			rv.progressOf(r)
		}
	}
	for id, p := range rv.reviews {
		switch {
		case isFollowed[id]:
			if !p.isOver && p.urgency(now) >= 1 {
				due = append(due, p.rollout)
			}
		case p.isOver || !isSameRollout(p.rollout, v.Rollout(id)):
			delete(rv.reviews, id)
		default: // it gets a last count, so that a quick rollback doesn't hide what has happened
			due = append(due, v.Rollout(id))
		}
	}
	slices.SortFunc(due, func(a, b *api.Rollout) int {
		byUrgency := cmp.Compare(rv.reviews[b.Id].urgency(now), rv.reviews[a.Id].urgency(now))
		return cmp.Or(byUrgency, b.CreatedAt.AsTime().Compare(a.CreatedAt.AsTime()), cmp.Compare(a.Id, b.Id))
	})
	return due, changes
}

// progressOf returns the progress of a rollout's review, which it starts if necessary.
func (rv *Reviewer) progressOf(r *api.Rollout) *progress {
	if rv.reviews == nil {
		rv.reviews = map[string]*progress{}
	}
	p := rv.reviews[r.Id]
	if p == nil || !isSameRollout(p.rollout, r) {
		p = &progress{interval: countEvery, lostUntil: map[string]time.Time{}, silentAt: map[string]time.Time{}}
		rv.reviews[r.Id] = p
	}
	p.rollout = r
	return p
}

// isSameRollout tells apart rollouts with the same id, as after a stack was removed and deployed again. b may be nil.
func isSameRollout(a, b *api.Rollout) bool {
	return b != nil && a.CreatedAt.AsTime().Equal(b.CreatedAt.AsTime())
}

// urgency returns how many intervals have passed since the last count.
func (p *progress) urgency(now time.Time) float64 {
	return float64(now.Sub(p.countedAt)) / float64(p.interval)
}

// DeployedBy returns the rollout that has brought a service its version, or nil if that version isn't reviewed.
func DeployedBy(v state.View, svc *api.Service) *api.Rollout {
	if svc.RolloutId == "" || svc.Removed || len(api.ServedPorts(svc.Spec.Ports, svc.Spec.Routes)) == 0 {
		return nil
	}
	r := v.Rollout(svc.RolloutId)
	for r.GetPhase() == api.PhaseRollback { // a fix that is rolled back leaves the bad version in place
		r = v.Rollout(state.RolloutID(svc.Id, state.RolloutNumber(r.Id)-1))
	}
	if r == nil || r.ToVersion != svc.Version || r.ToVersion == r.FromVersion {
		return nil
	}
	release := v.Release(svc.Stack, r.Release)
	if release == nil || v.Stack(svc.Stack).GetStopped() {
		return nil
	}
	isFromEarlierRelease := release.Repeats != 0 || release.Origins[svc.Name] != 0
	if r.Plain || isFromEarlierRelease || isUndone(release) {
		return nil // a version that a rollback returns to isn't new
	}
	return r
}

// isUndone reports whether a release, which may be nil, is being rolled back before it has succeeded, or has been.
func isUndone(release *api.Release) bool { return release.GetPhase() == api.PhaseRollback }

// IsRecent reports whether a rollout, which may be nil, has ended in the last few minutes.
func IsRecent(r *api.Rollout, now time.Time) bool {
	return r.GetEndedAt() != nil && timeSinceEnd(r, now) < testTime
}

// timeSinceEnd returns how long a rollout has been over, or 0 if it isn't.
func timeSinceEnd(r *api.Rollout, now time.Time) time.Duration {
	if r.Outcome == "" || r.EndedAt == nil {
		return 0
	}
	return now.Sub(r.EndedAt.AsTime())
}
