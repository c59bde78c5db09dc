package review

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/traffic"
)

// Decide returns what to store after a count, or nil. If that isn't stored, a later count returns it again.
func (rv *Reviewer) Decide(v state.View, r *api.Rollout, c Count) *api.PutReview {
	p := rv.progressOf(r)
	p.countedAt = c.at
	svc := v.Service(r.ServiceId)
	if svc == nil || !c.isUsable {
		return nil
	}
	hasMissedTest := !p.wasJudged && isTested(r, c)
	p.wasJudged = true
	p.interval = intervalAfter(r, c)
	if hasMissedTest && svc.Failing == nil {
		p.isOver = true // an earlier leader has reviewed it, and whatever fails by now has another cause
		return nil
	}

	requests := p.applyExcuses(v, c)
	change := &api.PutReview{ServiceId: svc.Id, Release: r.Release, Failing: svc.Failing}
	release := v.Release(svc.Stack, r.Release)
	isMarked := state.RegressionOf(release, svc.Name) != nil
	if release != nil && !isMarked && !isTooEarly(r, requests, c.at) {
		change.Mark = p.judge(v, requests, c)
	}
	if change.Mark != nil && p.awaitsDependencies(v, c.at) {
		return nil
	}
	isDeployed := DeployedBy(v, svc).GetId() == r.Id
	if isDeployed && (isMarked || change.Mark != nil) {
		change.Failing = nextFailing(svc.Failing, r, requests, c)
	}
	if change.Mark != nil || change.Failing != svc.Failing {
		return change
	}
	hasHadItsTime := isTested(r, c) || timeSinceEnd(r, c.at) >= maxReviewTime
	p.isOver = !isDeployed || (hasHadItsTime && svc.Failing == nil)
	return nil
}

// Find returns what a count says against a rollout's version, or nil, and whether the release may be marked for it
// yet. It is for checks between the counts that are due.
func (rv *Reviewer) Find(v state.View, r *api.Rollout, c Count) (found *api.Regression, mayMark bool) {
	if !c.isUsable {
		return nil, false
	}
	p := rv.progressOf(r)
	found = p.judge(v, p.applyExcuses(v, c), c)
	return found, found != nil && !p.awaitsDependencies(v, c.at)
}

// awaitsDependencies reports whether a health check may yet show that a dependency is why a version looks bad. Clients
// notice an outage first, and a mark can't be taken back.
func (p *progress) awaitsDependencies(v state.View, now time.Time) bool {
	svc := v.Service(p.rollout.ServiceId)
	if svc == nil || len(v.Needs(svc)) == 0 {
		return false
	}
	if !p.hasServed {
		return false // its failures began with the release
	}
	if DeployedBy(v, svc).GetId() != p.rollout.Id {
		return false // it has been replaced, so this is its last count
	}
	return now.Sub(p.badSince) < detectionTime
}

func isTested(r *api.Rollout, c Count) bool {
	return timeSinceEnd(r, c.at) >= testTime && c.current.Timeline().Sum().Decided() >= testRequests
}

func intervalAfter(r *api.Rollout, c Count) time.Duration {
	recent := c.current.Timeline().Since(c.at.Add(-testTime)).Sum()
	if timeSinceEnd(r, c.at) < testTime || recent.Failures() > 0 {
		return countEvery
	}
	return countQuietEvery
}

// isTooEarly reports whether a rollout in progress is about to tell more. A watch either clears the version or rolls it
// back, which has an event of its own.
func isTooEarly(r *api.Rollout, requests traffic.Version, now time.Time) bool {
	if r.Outcome != "" || r.Phase != api.PhaseForward {
		return false
	}
	isWatched := len(r.Journal) > 0 && state.IsWatch(r.Journal[len(r.Journal)-1])
	return isWatched || requests.IsWarmingUp(now)
}

// judge returns the mark that a version's unexcused requests earn, or nil, and notes since when they have.
func (p *progress) judge(v state.View, requests traffic.Version, c Count) *api.Regression {
	p.hasServed = p.hasServed || c.current.HasServed()
	verdict := traffic.Review(requests, c.old)
	if !verdict.IsBad() {
		p.badSince = time.Time{}
		return nil
	}
	if p.badSince.IsZero() {
		p.badSince = c.at
	}
	mark := newRegression(p.rollout, verdict.New, c)
	mark.OldFailed = uint32(verdict.OldFailures())
	mark.OldRequests = uint32(verdict.Old.Decided())
	mark.AnnouncedBy = announcement(v, p.rollout)
	return mark
}

func newRegression(r *api.Rollout, requests traffic.Tally, c Count) *api.Regression {
	_, name := spec.SplitServiceID(r.ServiceId)
	found := &api.Regression{
		Service: name, Version: r.ToVersion, FoundAt: timestamppb.New(c.at), LastFailure: c.lastFailure,
		Failed: uint32(requests.Failures()), Requests: uint32(requests.Decided()),
	}
	if requests.Hanging == requests.Failures() {
		found.LastFailure = "no response within " + traffic.HangTime.String()
	}
	return found
}

// announcement returns the type of another event that tells default webhooks of a rollout's failures, or "".
func announcement(v state.View, r *api.Rollout) string {
	stack, _ := spec.SplitServiceID(r.ServiceId)
	if r.Phase == api.PhaseRollback || isUndone(v.Release(stack, r.Release)) {
		return "release." + api.OutcomeRolledBack
	}
	for _, row := range v.Problems() {
		isSameNews := row.Subject == r.ServiceId && row.Code == api.SymptomRequestsFailing
		isRaised := !row.Ended && !row.Caused
		if isSameNews && isRaised && row.BeganAt.AsTime().After(r.CreatedAt.AsTime()) {
			return api.ProblemRaised
		}
	}
	return ""
}

// nextFailing returns the next value of Service.Failing. It keeps its first counts, so an outage takes two log entries.
func nextFailing(stored *api.Regression, r *api.Rollout, requests traffic.Version, c Count) *api.Regression {
	if requests.ServesLately() {
		return nil
	}
	if len(requests.Timeline()) == 0 && len(c.silent) == 0 {
		return nil // the failures are excused, or the proxies have restarted
	}
	if stored.GetVersion() == r.ToVersion {
		return stored
	}
	if latest, fails := requests.FailsLately(c.old); fails {
		return newRegression(r, latest, c)
	}
	return nil
}
