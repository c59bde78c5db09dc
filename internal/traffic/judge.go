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
	HasPolls bool     // the old version has answered requests late, so the service seems to have long polls
}

// IsBad reports whether the new version is worse or broken.
func (v Verdict) IsBad() bool { return v.Finding == api.FindingWorse || v.Finding == api.FindingBroken }

// HasUsualStalls reports whether some requests to the new version stall, and about as many to the old one did.
func (v Verdict) HasUsualStalls() bool {
	isAlike := v.Finding == "" || v.Finding == api.FindingUnproven
	return isAlike && v.New.Stalls() > 0 && v.Old.Stalls()+v.Old.Slow > 0
}

// OldFailures returns how many requests the old version has failed. If it answers long polls, the ones that are still
// open haven't failed.
func (v Verdict) OldFailures() int {
	if v.HasPolls {
		return v.Old.Failures() - v.Old.Hanging
	}
	return v.Old.Failures()
}

// Judge compares the requests to a new version with the requests to an old one, which may have had none.
func Judge(q Question, newVersion, oldVersion Version) Verdict {
	requests := newVersion.Timeline()
	c := comparison{
		Question: q, current: requests.Since(q.Since), record: requests.Since(q.RecordSince),
		old: oldVersion.Timeline(), hasTimes: len(newVersion[unknownTask]) == 0,
	}
	verdict := Verdict{New: c.current.Sum(), Old: c.old.Since(q.Since).Sum(), HasPolls: c.old.Sum().Slow > 0}
	if q.Method.UsesBaseline() {
		verdict.Old = c.old.Sum()
	}
	if isBroken(c.record, c.old, q.Margin) {
		verdict.Finding = api.FindingBroken
		verdict.New = c.record.Sum()
		verdict.Old = c.old.Sum()
		return verdict
	}
	if share(verdict.New.Failures(), verdict.New.Decided()) > q.Margin {
		verdict.Tasks = newVersion.Since(span.Later(q.Since, q.RecordSince)).BrokenTasks()
	}
	// A task may fail because of its node, and then an old task there has done the same.
	hasNewBrokenTask := len(verdict.Tasks) > 0 && !c.hasOldFailedAsOften(verdict.New, verdict.Old)
	hangs := verdict.New.Stalls() >= Telling && c.evidenceOfHangAmongPolls(verdict.New, verdict.Old) >= conclusive
	isWorse := hasNewBrokenTask || hangs || c.evidenceOfWorse(verdict.New, verdict.Old) >= conclusive
	if latest := c.current.last(Telling); !isWorse && q.Method.UsesBaseline() && c.isCollapse(latest) {
		isWorse = true
		verdict.New = latest.Sum()
	}
	switch {
	case isWorse && q.Method == WithBaseline && c.mayBeBursts():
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
