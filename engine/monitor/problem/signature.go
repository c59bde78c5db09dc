package problem

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/verdict"
	"orch/internal/lazyregexp"
)

// signature has all that decides whether a problem has changed. Its text can't, as that has ages and counters.
type signature struct {
	severity Severity // its own, whatever its consequences are
	marks    []string // this and the next are as in api.Acknowledgement
	extent   uint32
}

// isCoveredBy reports whether a problem is the one that was acknowledged, and no worse.
func (s signature) isCoveredBy(a *api.Acknowledgement) bool {
	if s.severity > severityNamed(a.Level) || s.extent > a.Extent {
		return false
	}
	isNew := func(mark string) bool { return !slices.Contains(a.Marks, mark) }
	return !slices.ContainsFunc(s.marks, isNew)
}

// signatureOf returns the signature of the findings of one problem, such as those of two taken ports on one node.
func (ev *Evidence) signatureOf(findings []Finding) signature {
	s := signature{severity: Note}
	for _, f := range findings {
		digest := sha256.Sum256([]byte(ev.occurrenceOf(f))) // it may be a long text
		s.marks = append(s.marks, fmt.Sprintf("%x", digest[:8]))
		s.severity = max(s.severity, f.Severity)
		s.extent = max(s.extent, ev.extentOf(f))
	}
	return s
}

// quantity matches counters, sizes, ages and times, such as "17", "1.5 GiB", "2m30s", "3 days" and "12:00:05".
var quantity = lazyregexp.New(`\b\d[\w.,:µ]*( ([kKMGT]?i?B|(second|minute|hour|day|week|time)s?)\b)?`)

// occurrenceOf returns what tells a finding from another one with the same code and subject.
func (ev *Evidence) occurrenceOf(f Finding) string {
	if f.Subject.Kind == KindStack {
		stack := ev.stackOf(f.Subject)
		return fmt.Sprintln(stack.GetRelease(), stack.GetOutcome())
	}
	switch rowCode(f.Code) {
	case CodeServiceUnready:
		return ev.serviceOf(f.Subject).GetVersion()
	case CodeNodeDown:
		return fmt.Sprint(ev.nodeNamed(f.Subject.ID).GetStatusSince().GetSeconds())
	case CodePortClosed, CodeRuntimeUnusable:
		return f.Group // it lacks the details, such as the id of the process that holds the port
	case CodeDiskFull:
		return cmp.Or(f.disk, f.Problem) // a shortage's text has figures
	case CodeServiceConflict, CodePortBlocked:
		return f.Problem // a number in it is a port, or part of a name
	case CodeTaskWarning, CodeServiceWarning, CodeEngineUnfit, CodeImageMissing, CodeAuthStopped, CodeInMaintenance,
		CodeVolumeUnusable, CodeLimitNear, CodeLimitReached:
		return quantity.ReplaceAllString(f.Problem, "N") // only the text says which of several things is wrong
	case CodeOperationFailed, CodeOperationWaiting:
		return ev.operationsOn(f.Subject)
	case CodeBackupUnhealthy:
		isReported := func(b *api.BackupStatus) bool { return b.Subject == f.Subject.ID && b.Problem == f.Problem }
		return f.About + " " + firstMatch(ev.Backups, isReported).GetState() // About names the copy or the target
	default:
		return ""
	}
}

// extentOf returns how many tasks or network checks a finding is about, or 0 if it is about neither.
func (ev *Evidence) extentOf(f Finding) uint32 {
	switch rowCode(f.Code) {
	case CodeServiceUnready:
		svc := ev.serviceOf(f.Subject)
		if failsClients(f) {
			return uint32(svc.GetWant()) // its ready tasks are of no use
		}
		missing := verdict.UnservedSlots(ev.stackOf(f.Subject), svc)
		return uint32(max(missing, 1)) // a task that keeps restarting is ready at times
	case CodeNetworkFailing:
		return uint32(f.failedChecks)
	default:
		return 0
	}
}

// failsClients reports whether a finding says that a service's clients fail, however many of its tasks are ready.
func failsClients(f Finding) bool {
	codes := []Code{CodeRequestsFailing, CodeNotListening, CodeRoleVacant}
	return f.Severity == Critical && slices.Contains(codes, f.Code)
}

// operationsOn returns the ids of the newest operations on the copies of a volume.
func (ev *Evidence) operationsOn(volume Subject) (ids string) {
	for _, v := range ev.Volumes {
		if v.Id == volume.ID {
			ids += v.Row.Operation.GetId()
		}
	}
	return ids
}

func (ev *Evidence) stackOf(s Subject) *api.StackStatus {
	return firstMatch(ev.Stacks, func(stack *api.StackStatus) bool { return stack.Stack == s.Stack })
}

func (ev *Evidence) serviceOf(s Subject) *api.ServiceStatus {
	_, name := spec.SplitServiceID(s.ID)
	return firstMatch(ev.stackOf(s).GetServices(), func(svc *api.ServiceStatus) bool { return svc.Name == name })
}

// firstMatch returns the first element that matches, or nil.
func firstMatch[T any](all []*T, matches func(*T) bool) *T {
	if i := slices.IndexFunc(all, matches); i >= 0 {
		return all[i]
	}
	return nil
}
