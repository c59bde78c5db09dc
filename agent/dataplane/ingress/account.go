package ingress

import (
	"net/http"
	"strconv"
	"time"

	"orch/agent/dataplane/ledger"
	"orch/engine/api"
)

// account counts the attempts for one request or tcp connection. The counters have every attempt, by version. The
// ledger has one entry for each task that was tried, however often. Each begin must be followed by an outcome, as an
// entry that stays open looks like a task that hangs.
type account struct {
	backend *backend
	earlier map[string]ledger.Entry // of the attempts before the latest, by task

	// These describe the latest attempt.
	task       ledger.Task
	start      time.Time
	entry      ledger.Entry
	isMirrored bool // the request is counted a second time, for the comparison with its copy
}

// begin starts an attempt.
func (a *account) begin(b *backend, target *api.Target) {
	if !a.start.IsZero() {
		if a.earlier == nil {
			a.earlier = map[string]ledger.Entry{}
		}
		a.earlier[a.task.ID] = a.entry
	}
	a.backend = b
	a.task = ledger.Task{Service: b.key(target).service, Version: target.Version, ID: target.TaskId}
	a.start = time.Now()
	entry, isRetry := a.earlier[target.TaskId]
	if !isRetry && a.task.Service != "" {
		entry = b.ledger.Begin(a.task, a.start)
	}
	a.entry = entry
}

// countResponse ends an attempt to which the task has responded.
func (a *account) countResponse(request attempt, status int) {
	switch {
	case status < http.StatusInternalServerError:
		a.countServed()
		a.backend.counters.countStatus(a.key(), status)
	case status == http.StatusServiceUnavailable && request.hasRetryAfter():
		a.countAttempt(ledger.Refused) // this is how programs announce their maintenance (RFC 9110, 15.6.4)
	default:
		a.countAttempt(ledger.Failed)
		a.countClientFailure(broken(a.task.ID, "responded with status "+strconv.Itoa(status)))
	}
}

// countServed ends an attempt that has succeeded.
func (a *account) countServed() { a.countAttempt(ledger.Served) }

// countRefused ends an attempt that has failed. If no other one follows, countClientFailure must.
func (a *account) countRefused() { a.countAttempt(ledger.Refused) }

// countAttempt ends an attempt.
func (a *account) countAttempt(outcome ledger.Outcome) {
	now := time.Now()
	hasFailed := outcome == ledger.Failed || outcome == ledger.Refused
	a.entry.Set(outcome, "", now)
	a.backend.counters.count(a.key(), now, now.Sub(a.start), hasFailed)
	if a.isMirrored {
		a.backend.counters.count(a.mirrorKey(), now, now.Sub(a.start), hasFailed)
	}
}

// countClientFailure records that the client gets the failure of the latest attempt.
func (a *account) countClientFailure(f *failure) {
	a.entry.Set(ledger.Failed, f.Error(), time.Now())
	a.backend.counters.countClientFailure(a.key(), f)
}

// countIncomplete corrects a served attempt whose response the task has broken off.
func (a *account) countIncomplete() {
	a.backend.counters.countIncomplete(a.key(), time.Now())
	if a.isMirrored {
		a.backend.counters.countIncomplete(a.mirrorKey(), time.Now())
	}
	a.countClientFailure(broken(a.task.ID, "did not complete its response"))
}

// countCanceled ends an attempt whose client has left, or, with isOverdue, that the rule's timeout has canceled.
func (a *account) countCanceled(isOverdue bool) {
	now := time.Now()
	gaveUp := unanswered(a.task.ID, "did not respond before the client gave up")
	switch {
	case isOverdue:
		a.entry.Set(ledger.Failed, overdue(a.task.ID).Error(), now)
	case a.entry.Waited(now) >= abandonedAfter:
		a.entry.Set(ledger.Abandoned, gaveUp.Error(), now)
	default:
		a.withdraw()
	}
	if now.Sub(a.start) >= abandonedAfter { // unlike the ledger, the counters include the time of an upload
		a.backend.counters.countClientFailure(a.key(), gaveUp)
		a.backend.counters.countAbandoned(a.key())
		a.backend.counters.add(a.key(), now, func(s *span) { s.abandoned++ })
	}
}

// withdraw ends an attempt that says nothing about the task.
func (a *account) withdraw() { a.entry.Set(ledger.Withdrawn, "", time.Now()) }

// withdrawAll is withdraw for a request that starts over, and would otherwise be entered twice.
func (a *account) withdrawAll() {
	a.withdraw()
	for task, entry := range a.earlier {
		if task != a.task.ID {
			entry.Set(ledger.Withdrawn, "", time.Now())
		}
	}
}

func (a *account) key() countKey { return countKey{service: a.task.Service, version: a.task.Version} }

func (a *account) mirrorKey() countKey {
	return countKey{service: a.task.Service, version: a.task.Version, copied: true}
}
