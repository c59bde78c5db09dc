package problem

import (
	"slices"
	"time"

	"orch/engine/api"
)

// Some problems have an event of their own, such as node.down. This file finds those, so that no webhook hears twice.
//
// For example, node.down is sent as soon as node a fails. A minute later, Watch raises the problem node_down. Its row
// names node.down as its announcement, so a webhook that got that event skips the problem's. In the same way, node.up
// later stands for the problem's end.

// announcingTypes has the types of the events that report a problem as soon as it begins. A new entry takes the
// problem's own event away from webhooks that get it today.
var announcingTypes = map[Code][]string{
	CodeNodeDown:              {"node.down"},
	CodeRuntimeUnusable:       {"node.runtime_down"},
	CodeEngineDamaged:         {"engine.damaged"},
	CodeCertificateNotRenewed: {"certificate.failed"},
	CodeReleaseFailed:         {"release.failed", "release.rolled_back"},
	CodeReleaseHalted:         {"release.paused", "release.needs_operator"},
	CodeServiceUnready:        {"job.failed", "service.wake_failed"},
	CodeRequestsFailing:       {api.ReleaseRegressed},
	CodeServiceWarning:        {"job.failed", "alert.raised"},
	CodeVolumeUnusable: {
		"volume.missing", "volume.unowned", "volume.stranded", "volume.split", "volume.outdated", "volume.mismatched",
	},
	CodeOperationWaiting: {"volume.move_waiting"},
	CodeOperationFailed:  {"volume.move_failed", "volume.import_failed"},
	CodeBackupUnhealthy: {
		"backup.late", "backup.failed", "backup.refuted", "backup.lost", "backup.damaged", "backup.other_writer",
	},
	CodeWebhookFailing: {"webhook.failed"},
}

// endTypes maps the type of such an event to the type of the event that takes it back.
var endTypes = map[string]string{
	"node.down": "node.up", "node.runtime_down": "node.runtime_up", "engine.damaged": "engine.rejoined",
	"alert.raised": "alert.ended", "volume.missing": "volume.found", "volume.unowned": "volume.adopted",
	"backup.late": "backup.late_ended",
}

// eventIndex has the newest events that default webhooks may have got. A default webhook names no types of events.
type eventIndex map[eventKey]*api.Event

type eventKey struct{ eventType, subjectID string }

func indexEvents(history []*api.Event) eventIndex {
	index := eventIndex{}
	for _, e := range history {
		// Default webhooks skip routine events, such as a planned reboot, so those have announced nothing. Nor has any
		// of the many events of tasks, or one that an acknowledgement has kept from webhooks.
		if !e.Routine && !e.Acknowledged && e.Scope != api.ScopeTask {
			index[eventKey{e.Type, subjectID(e)}] = e
		}
		if e.Type == "volume.abandoned" { // the volume is no longer missing then, either
			index[eventKey{endTypes["volume.missing"], subjectID(e)}] = e
		}
	}
	return index
}

// subjectID returns what an event is about, as in Subject.ID.
func subjectID(e *api.Event) string {
	switch {
	case e.Scope == api.ScopeNode:
		return e.Node
	case e.Webhook != "":
		return e.Webhook
	case e.Volume != "":
		return e.Volume
	case e.Service != "":
		return e.Stack + "/" + e.Service
	}
	return e.Stack
}

// newest returns the newest event of a type about a subject, or nil.
func (index eventIndex) newest(eventType string, kind Kind, id string) *api.Event {
	isStateBackup := kind == KindBackup && id == api.ClusterSubject
	if kind == KindRoute || isStateBackup { // their events aren't indexed by an id
		id = ""
	}
	return index[eventKey{eventType, id}]
}

// announcement returns the event that has reported a problem, or nil.
func (index eventIndex) announcement(f Finding, firstSeen time.Time) *api.Event {
	for _, eventType := range announcingTypes[f.Code] {
		e := index.newest(eventType, f.Subject.Kind, f.Subject.ID)
		if e == nil || firstSeen.Sub(e.Time.AsTime()) >= maxGap { // an older one is about an earlier occurrence
			continue
		}
		end := index.newest(endTypes[eventType], f.Subject.Kind, f.Subject.ID)
		wasTakenBack := end != nil && !end.Time.AsTime().Before(e.Time.AsTime())
		if !wasTakenBack {
			return e
		}
	}
	for _, c := range f.Consequences {
		if c.Subject.Kind == KindStack { // a service has made its release fail, and the release has had an event
			return index.announcement(c, firstSeen)
		}
	}
	return nil
}

// endOf returns the event that has taken back the one that announced a problem, or nil.
func (index eventIndex) endOf(row *api.Problem) *api.Event {
	e := index.newest(endTypes[row.AnnouncedBy], Kind(row.SubjectKind), row.Subject)
	if e == nil || e.Time.AsTime().Before(row.BeganAt.AsTime()) {
		return nil
	}
	return e
}

// shutdownOf returns a clause if the stack or the service of a problem was removed or stopped after the problem began,
// and hasn't come back. Otherwise it returns "".
func (index eventIndex) shutdownOf(row *api.Problem) string {
	isLasting := func(id, eventType string, undoneBy ...string) bool {
		e := index[eventKey{eventType, id}]
		if e == nil || e.Time.AsTime().Before(row.BeganAt.AsTime()) {
			return false
		}
		return !slices.ContainsFunc(undoneBy, func(undoingType string) bool {
			undoing := index[eventKey{undoingType, id}]
			return undoing != nil && !undoing.Time.AsTime().Before(e.Time.AsTime())
		})
	}
	switch {
	case row.Stack == "":
		return ""
	case isLasting(row.Stack, "stack.removed", "stack.created"):
		return "the stack was removed"
	case isLasting(row.Stack, "stack.stopping", "stack.started", "stack.created"): // a removal begins like this, too
		return "the stack was stopped"
	case Kind(row.SubjectKind) == KindService && isLasting(row.Subject, "service.removed", "service.created"):
		return "the service was removed"
	}
	return ""
}
