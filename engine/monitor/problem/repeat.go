package problem

import (
	"slices"

	"orch/engine/api"
)

// repeatingTypes has the announcingTypes that come again while their problem lasts: daily, or with each attempt. The
// others, such as release.failed, are news each time.
var repeatingTypes = []string{
	"job.failed", "service.wake_failed", "webhook.failed", "backup.late", "backup.other_writer",
	"volume.stranded", "volume.split", "volume.outdated", "volume.mismatched", "certificate.failed",
}

// RepeatsAcknowledged reports whether an event only repeats a problem that is acknowledged. If the event turns out to
// be the first sign of a change, the acknowledgement lapses and the problem is raised, so the news isn't lost.
func RepeatsAcknowledged(e *api.Event, stored func() []*api.Acknowledgement) bool {
	if !slices.Contains(repeatingTypes, e.Type) {
		return false
	}
	at := e.Time.AsTime()
	for _, a := range stored() {
		// An engine that starts derives the events of old log entries again.
		wasInForce := !at.Before(a.CreatedAt.AsTime()) && !HasExpired(a, at)
		if wasInForce && slices.Contains(announcingTypes[rowCode(Code(a.Code))], e.Type) && hasSameSubject(e, a) {
			return true
		}
	}
	return false
}

func hasSameSubject(e *api.Event, a *api.Acknowledgement) bool {
	if Kind(a.SubjectKind) == KindBackup && a.Subject == api.ClusterSubject {
		return e.Volume == ""
	}
	if Kind(a.SubjectKind) == KindRoute {
		return e.Hostname == a.Subject
	}
	return subjectID(e) == a.Subject
}
