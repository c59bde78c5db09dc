package problem

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
)

// announcers has the types of the events that report a problem as soon as it begins.
var announcers = map[Code][]string{
	CodeNodeDown:              {"node.down"},
	CodeRuntimeUnusable:       {"node.runtime_down"},
	CodeEngineDamaged:         {"engine.damaged"},
	CodeCertificateNotRenewed: {"certificate.failed"},
	CodeReleaseFailed:         {"release.failed", "release.rolled_back"},
	CodeReleaseHalted:         {"release.paused", "release.needs_operator"},
	CodeServiceUnready:        {"job.failed", "service.wake_failed"},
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

// ends has the types of the events that take others back.
var ends = map[string]string{
	"node.down": "node.up", "node.runtime_down": "node.runtime_up", "engine.damaged": "engine.rejoined",
	"alert.raised": "alert.ended", "volume.missing": "volume.found", "volume.unowned": "volume.adopted",
	"backup.late": "backup.late_ended",
}

// told has the newest event that default webhooks may have got, by its type and its subject.
type told map[[2]string]*api.Event

func index(history []*api.Event) told {
	all := told{}
	for _, e := range history {
		about := cmp.Or(e.Webhook, e.Volume, strings.TrimSuffix(e.Stack+"/"+e.Service, "/"))
		if e.Scope == api.ScopeNode {
			about = e.Node
		}
		if !e.Routine && e.Scope != api.ScopeTask {
			all[[2]string{e.Type, about}] = e
		}
		if e.Type == "volume.abandoned" { // the volume is no longer missing then, either
			all[[2]string{ends["volume.missing"], about}] = e
		}
	}
	return all
}

// newest returns the newest event of a type about a subject, or nil.
func (t told) newest(eventType string, kind Kind, id string) *api.Event {
	if kind == KindRoute || kind == KindBackup && id == api.ClusterSubject { // their events have no field for it
		id = ""
	}
	return t[[2]string{eventType, id}]
}

// announcement returns the event that has reported a problem which was first seen at a time, or nil.
func (t told) announcement(f Finding, first time.Time) *api.Event {
	for _, eventType := range announcers[f.Code] {
		e := t.newest(eventType, f.Subject.Kind, f.Subject.ID)
		end := t.newest(ends[eventType], f.Subject.Kind, f.Subject.ID)
		if e != nil && first.Sub(e.Time.AsTime()) < maxGap && end.GetTime().AsTime().Before(e.Time.AsTime()) {
			return e
		}
	}
	for _, c := range f.Consequences {
		if c.Subject.Kind == KindStack { // a service has made its release fail
			return t.announcement(c, first)
		}
	}
	return nil
}

// end returns the event that has taken back the one that announced a problem, or nil.
func (t told) end(row *api.Problem) *api.Event {
	e := t.newest(ends[row.AnnouncedBy], Kind(row.SubjectKind), row.Subject)
	if e == nil || e.Time.AsTime().Before(row.BeganAt.AsTime()) {
		return nil
	}
	return e
}

// maxOthers is how many other problems one message lists.
const maxOthers = 5

// bundle makes one message of the rows that are raised or ended together: the first of the cluster, and of each stack,
// lists the others, which follow it. So a webhook gets one message, whether it is for all stacks or for one.
func bundle(rows []*api.Problem, eventType string) []*api.Problem {
	order := []Kind{ // causes come first
		KindNode, KindCluster, KindService, KindVolume, KindStack, KindImage, KindBackup, KindRoute, KindWebhook,
	}
	slices.SortStableFunc(rows, func(a, b *api.Problem) int {
		return cmp.Or(slices.Index(order, Kind(a.SubjectKind))-slices.Index(order, Kind(b.SubjectKind)),
			slices.Index(severityNames, b.Level)-slices.Index(severityNames, a.Level))
	})
	firsts, counts := map[string]*api.Problem{}, map[*api.Problem]int{} // by stack
	list := func(first, row *api.Problem) {
		if counts[first]++; counts[first] <= maxOthers {
			first.Others = append(first.Others, strings.TrimSpace(row.SubjectKind+" "+row.Subject)+": "+row.Text)
		}
	}
	for _, row := range rows {
		if row.FollowsType != "" {
			continue
		}
		if first := firsts[""]; first != nil || row.Caused {
			if row.FollowsType = eventType; !row.Caused {
				list(first, row)
			}
		}
		// One that has a cause can't speak for one that has none, as fewer webhooks get it.
		switch first := firsts[row.Stack]; {
		case row.Stack == "" && (first != nil || row.Caused):
		case first == nil || first.Caused && !row.Caused:
			firsts[row.Stack] = row
		default:
			list(first, row)
			row.FollowsType, row.FollowsStack = eventType, row.Stack
		}
	}
	command := "orch doctor"
	if eventType == api.ProblemEnded {
		command = "orch events" // the doctor no longer finds them
	}
	for first, n := range counts {
		if n > maxOthers {
			first.Others = append(first.Others, fmt.Sprintf("%d more, which `%s` lists", n-maxOthers, command))
		}
	}
	return rows
}
