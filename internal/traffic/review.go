package traffic

import (
	"maps"
	"slices"
	"time"

	"orch/engine/api"
)

// reviewMargin is how much higher a version's fraction of failed requests may be in a review. It compares two different
// periods, and nothing can recheck its result, so it leaves small differences alone.
const reviewMargin = 0.05

// Review judges a version that has replaced another by what their clients have seen. newVersion must only have the
// requests that count. The finding is api.FindingBroken, api.FindingWorse or empty.
func Review(newVersion, oldVersion Version) Verdict {
	question := Question{Method: WithBaseline, Margin: reviewMargin}
	current := newVersion.SeenByClients()
	verdict := Judge(question, current, oldVersion.SeenByClients().withoutPastOutage())
	// After a long and flawless baseline, two failures are beyond chance. They still aren't worth a permanent mark.
	isTooFew := verdict.New.Failures() < minFailures
	if !verdict.IsBad() || isTooFew || current.hasHadOneBurst() {
		return Verdict{New: verdict.New, Old: verdict.Old}
	}
	return verdict
}

// hasHadOneBurst reports whether a version has served, and all its failures came at once. On a quiet site, a crawler's
// burst can be nearly all requests, so Judge finds the version broken.
func (v Version) hasHadOneBurst() bool {
	if len(v[unknownTask]) > 0 {
		return false // older proxies don't say when requests have failed
	}
	return v.HasServed() && v.Timeline().failingSpells() == 1
}

// HasServed reports whether any request to a version has succeeded.
func (v Version) HasServed() bool { return v.Timeline().Sum().successes() > 0 }

// RecoveredAt returns when a version began to serve without errors, or false if it hasn't. That takes a number of
// requests and some time, because a few also succeed during an outage.
func (v Version) RecoveredAt() (time.Time, bool) {
	var since time.Time
	served := 0
	for _, m := range v.Timeline() {
		if m.Failed > 0 {
			served = 0
			continue
		}
		if served == 0 {
			since = m.At
		}
		served += m.Served
		if served >= Telling && m.At.Sub(since) >= burstTime {
			return since.Add(time.Second), true // the first second may overlap with another node's last failures
		}
	}
	return time.Time{}, false
}

// FailuresEndedAt returns when a version's last request failed, if so many have been served since that, at the rate
// of its failures until then, some more would have failed.
func (v Version) FailuresEndedAt() (at time.Time, haveEnded bool) {
	const expectedFailures = 10
	requests := v.Timeline()
	for i, m := range slices.Backward(requests) {
		if m.Failures() == 0 {
			continue
		}
		before := requests[:i+1].Sum()
		after := requests[i+1:].Sum()
		expected := float64(after.successes()) * share(before.Failures(), before.Decided())
		return m.At, expected >= expectedFailures
	}
	return time.Time{}, false
}

// IsWarmingUp reports whether a version's first request is so recent that its failures may be a single burst.
func (v Version) IsWarmingUp(now time.Time) bool {
	requests := v.SeenByClients().Timeline()
	return len(requests) > 0 && now.Sub(requests[0].At) < burstTime
}

// FailsLately reports whether a version is broken by its latest requests alone, and returns them.
func (v Version) FailsLately(oldVersion Version) (latest Tally, fails bool) {
	requests := v.SeenByClients().Timeline()
	if len(requests) == 0 {
		return Tally{}, false
	}
	// They have to be more than a run of bad luck, and on a busy site, to last longer than a burst.
	start := requests.last(2 * Telling)[0].At
	if earlier := requests[len(requests)-1].At.Add(-2 * burstTime); earlier.Before(start) {
		start = earlier
	}
	verdict := Review(v.Since(start), oldVersion)
	return verdict.New, verdict.Finding == api.FindingBroken
}

// ServesLately reports whether a version has served most of its last few clients.
func (v Version) ServesLately() bool {
	latest := v.SeenByClients().Timeline().last(minFailures).Sum()
	return 2*latest.Failures() < latest.Decided()
}

// edited returns a copy with other tallies, and without the moments that are empty then.
func (v Version) edited(edit func(Moment) Tally) Version {
	out := maps.Clone(v)
	for task, moments := range v {
		moments = slices.Clone(moments)
		for i := range moments {
			moments[i].Tally = edit(moments[i])
		}
		out[task] = slices.DeleteFunc(moments, func(m Moment) bool { return m.Requests() == 0 })
	}
	return out
}

// SeenByClients returns a copy without the refused attempts, which no client has noticed.
func (v Version) SeenByClients() Version {
	return v.edited(func(m Moment) Tally {
		m.Refused = 0
		return m.Tally
	})
}

// withoutFailuresDuring returns a copy without the failures in the period of a timeline.
func (v Version) withoutFailuresDuring(period Timeline) Version {
	if len(period) == 0 {
		return v
	}
	return v.edited(func(m Moment) Tally {
		if m.At.Before(period[0].At) || m.At.After(period[len(period)-1].At) {
			return m.Tally
		}
		return Tally{Served: m.Served, Slow: m.Slow}
	})
}

// withoutPastOutage returns a copy without the largest outage from which the version has recovered, which would hide
// as many failures of its successor. Bursts and further outages stay, because they show what is usual for the site.
func (v Version) withoutPastOutage() Version {
	requests := v.Timeline()
	var largest Timeline
	start := 0
	most := Telling - 1
	for i, m := range requests {
		if m.Served == 0 {
			continue
		}
		unserved := requests[start:i]
		start = i + 1
		if errors := unserved.Sum().Errors(); errors > most && len(unserved.spells()) > 1 {
			most = errors
			largest = unserved
		}
	}
	return v.withoutFailuresDuring(largest)
}
