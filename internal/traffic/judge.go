package traffic

import (
	"time"

	"orch/engine/api"
	"orch/internal/span"
)

// Method is how two versions are compared.
type Method int

const (
	// SideBySide compares the requests of the same period, which were split at random. Whatever else happens in that
	// period hits both versions alike.
	SideBySide Method = iota
	// WithBaseline compares the new version with the old one's last requests, however long ago they were. It forgives a
	// burst of failures, but an outage of a database makes the new version look worse.
	WithBaseline
	// Screening is WithBaseline for a caller that follows up with a Recheck. It doesn't wait to see if a burst ends.
	Screening
	// Recheck is SideBySide for a version that has looked worse than its baseline. It also finds whether that goes on,
	// and whether the old version fails as well now.
	Recheck
)

// UsesBaseline reports whether a method compares different periods.
func (m Method) UsesBaseline() bool { return m == WithBaseline || m == Screening }

// Question says which requests to judge, and how.
type Question struct {
	Method Method
	// Since is the start of the period that is compared.
	Since time.Time
	// RecordSince is when the new version's record starts, on which it may be found broken. That can be before Since,
	// as each step of a rollout on a quiet site has too few requests. It is later if an outage excuses some failures.
	RecordSince time.Time
	// Margin is how much higher the new version's fraction of failed requests may be.
	Margin float64
}

// Verdict is the answer to a Question.
type Verdict struct {
	Finding  string   // as in api.Sample
	New, Old Tally    // the requests that the finding rests on
	Tasks    []string // ids of the broken tasks, if the version's other tasks serve
}

// IsBad reports whether the new version is worse or broken.
func (v Verdict) IsBad() bool { return v.Finding == api.FindingWorse || v.Finding == api.FindingBroken }

// HasUsualStalls reports whether some requests to the new version stall, and about as many to the old one did.
func (v Verdict) HasUsualStalls() bool {
	isAlike := v.Finding == "" || v.Finding == api.FindingUnproven
	return isAlike && v.New.Stalls() > 0 && v.Old.Stalls()+v.Old.Slow > 0
}

// Judge compares the requests to a new version with the requests to an old one, which may have had none.
func Judge(q Question, newVersion, oldVersion Version) Verdict {
	requests := newVersion.Timeline()
	c := comparison{
		Question: q, current: requests.Since(q.Since), record: requests.Since(q.RecordSince),
		old: oldVersion.Timeline(),
	}
	verdict := Verdict{New: c.current.Sum(), Old: c.old.Since(q.Since).Sum()}
	if q.Method.UsesBaseline() {
		verdict.Old = c.old.Sum()
	}
	if isBroken(c.record, c.old, q.Margin) {
		return Verdict{Finding: api.FindingBroken, New: c.record.Sum(), Old: c.old.Sum()}
	}
	if share(verdict.New.Failures(), verdict.New.Decided()) > q.Margin {
		verdict.Tasks = newVersion.Since(span.Later(q.Since, q.RecordSince)).BrokenTasks()
	}
	// A task may fail because of its node, and then an old task there has done the same.
	hasNewBrokenTask := len(verdict.Tasks) > 0 && !c.hasOldFailedAsOften(verdict.New)
	isWorse := hasNewBrokenTask || doubt(verdict.New, verdict.Old, q.Margin) >= conclusive
	if latest := c.current.last(Telling); !isWorse && q.Method.UsesBaseline() && c.isCollapse(latest) {
		isWorse = true
		verdict.New = latest.Sum()
	}
	hasTimes := len(newVersion[unknownTask]) == 0
	switch {
	case isWorse && q.Method == WithBaseline && hasTimes && c.mayBeBursts():
		verdict.Finding = api.FindingSuspicious
	case isWorse:
		verdict.Finding = api.FindingWorse
	case q.Method == Recheck:
		verdict.Finding = c.findOnRecheck(verdict.New, verdict.Old)
	default:
		verdict.Finding = c.findWithoutProof(verdict.New, verdict.Old)
	}
	return verdict
}

// comparison is the working set of one call of Judge.
type comparison struct {
	Question
	current Timeline // the new version's requests since Question.Since
	record  Timeline // and since Question.RecordSince
	old     Timeline // all that is known of the old version
}

// hasOldFailedAsOften reports whether the old version has failed at least half as often as the new one.
func (c comparison) hasOldFailedAsOften(current Tally) bool {
	return 2*byFailures.alikeShare(c.old.Sum()) >= share(current.Failures(), current.Decided())
}

// isCollapse reports whether the latest requests show that a version has stopped working. Against a short baseline,
// its earlier successes would hide that for a long time.
func (c comparison) isCollapse(latest Timeline) bool {
	usual := c.current[:len(c.current)-len(latest)].Sum()
	usual.add(c.old.Sum())
	m := byFailures
	if usual.polls() > 0 {
		m = byErrors // once the other visitors have left, the latest requests are all long polls
	}
	// Each count tries another start, so it takes more than conclusive evidence.
	return m.isBroken(latest, c.old, c.Margin) && m.evidence(latest.Sum(), usual, c.Margin) >= beyondChance
}

// mayBeBursts reports whether the new version's failures may be bursts that any version would have had.
func (c comparison) mayBeBursts() bool {
	if byFailures.areUsualBursts(c.current, c.old) {
		return true
	}
	if c.current.keepsFailing() {
		return false
	}
	// A version that has served nothing hasn't shown that its failures ever end.
	return c.current.Sum().Served > 0 && c.current.failingSpells() < minFailingSpells
}

// minFailingSpells is in how many spells requests must fail before that isn't put down to one or two bursts.
const minFailingSpells = 3

// findWithoutProof returns how much speaks against a version that is neither broken nor clearly worse.
func (c comparison) findWithoutProof(current, old Tally) string {
	evidence := doubt(current, old, c.Margin)
	if c.Method == SideBySide { // a baseline has no waiting requests, however slow its version was
		evidence = max(evidence, byOutlook.evidence(current, old, c.Margin))
	}
	switch {
	case evidence >= suspicious || c.hasOnlyFailed():
		return api.FindingSuspicious
	case evidence > neutral:
		return api.FindingUnproven
	}
	return ""
}

// hasOnlyFailed reports whether the new version is on its way to being found broken.
func (c comparison) hasOnlyFailed() bool {
	sum := c.record.Sum()
	if c.Margin >= 1 || byOutlook.against(sum) == 0 || sum.Served+sum.Slow > 0 {
		return false
	}
	return !byOutlook.haveFailedToo(c.record, c.old)
}

// findOnRecheck returns what a recheck has found so far, if the comparison side by side isn't conclusive.
func (c comparison) findOnRecheck(current, old Tally) string {
	baseline := c.old.Before(c.Since)
	if doubt(old, baseline.Sum(), c.Margin) >= suspicious {
		return api.FindingBothFailing
	}
	// Sticky clients stay with the new version, so the old one may get no requests to compare with.
	unexcused := c.record.Since(c.Since)
	if len(unexcused.spells()) > 1 && isBroken(unexcused, c.old, c.Margin) {
		return api.FindingWorse
	}
	if current.Decided() == 0 { // nothing has cleared it yet
		// A burst in an earlier step, which the version has passed, doesn't make the latest one less usual.
		if byFailures.areUsualBursts(c.record.last(minFailures), baseline) {
			return api.FindingUnproven
		}
		return api.FindingSuspicious
	}
	if later := c.current.Since(c.Since.Add(burstTime)).Sum(); later.Decided() >= 2*Telling {
		current = later // the burst that has caused the recheck may have reached into it
	}
	evidence := doubt(current, c.old.Sum(), c.Margin)
	switch {
	case evidence >= suspicious && !byFailures.areUsualBursts(c.current, baseline):
		return api.FindingSuspicious
	case evidence > neutral || current.Waiting > old.Waiting:
		return api.FindingUnproven
	}
	return ""
}
