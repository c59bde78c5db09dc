package webhook

import (
	"path"
	"slices"

	"orch/engine/api"
)

// Important are the types of events that a webhook gets unless it names others: those after which somebody may have to
// act, and what ends them.
var Important = []string{
	"release.failed", "release.rolled_back", "release.paused", "release.needs_operator", "rollout.wait_signal",
	"job.failed", "job.missed", "node.down", "node.up", "certificate.failed", "alert.raised", "alert.ended",
	"certificate.expiring", "quorum.at_risk", "webhook.failed", "volume.missing", "volume.found", "volume.unowned",
	"volume.stranded", "volume.split", "volume.outdated", "volume.mismatched", "volume.adopted", "volume.abandoned",
	"volume.move_waiting", "volume.move_failed", "volume.import_failed", "engine.damaged", "engine.rejoined",
	"engine.repaired", "engine.clock_jumped", "node.runtime_down", "node.runtime_up",
	"backup.late", "backup.late_ended", "backup.failed", "backup.refuted", "backup.lost", "backup.other_writer",
	"backup.damaged", "service.wake_failed", api.ProblemRaised, api.ProblemEnded, "node.removed",
	api.ReleaseRegressed,
}

// releaseEnds are the types of events after which a release is a complete trace.
var releaseEnds = []string{
	"release." + api.OutcomeSucceeded,
	"release." + api.OutcomeFailed,
	"release." + api.OutcomeRolledBack,
}

// failedType is the type of the event which reports that a delivery was given up.
const failedType = "webhook.failed"

// Wants reports whether a webhook gets an event.
func Wants(h *api.Webhook, e *api.Event) bool {
	if e.Acknowledged || isAboutItself(h, e) || !isInScope(h, e) {
		return false
	}
	// An exporter of traces gets each finished release, whatever types it names.
	if h.Format == api.FormatOTLP {
		return matchesAny(releaseEnds, e.Type)
	}
	// Follows has the type and stack of an earlier event, such as node.down for the problem of that node.
	// A program that pairs problem.raised with problem.ended needs both, as no event takes back a release's mark.
	isReplaceable := isProblem(e) && e.Follows.GetType() != api.ReleaseRegressed
	maySkip := isReplaceable || isDefaultChat(h)
	if maySkip && e.Follows != nil && Wants(h, e.Follows) {
		return false // it gets another event that tells the same news
	}
	if len(h.On) > 0 {
		return matchesAny(h.On, e.Type)
	}
	// A routine event, such as a planned reboot, only goes to webhooks that name its type.
	return !e.Routine && matchesAny(Important, e.Type)
}

// isAboutItself reports whether an event is about a webhook or its job. A delivery must not cause the next one.
func isAboutItself(h *api.Webhook, e *api.Event) bool {
	if e.Webhook != "" && e.Webhook == h.Name {
		return true
	}
	return h.Job == e.Stack+"/"+e.Service // never true for a webhook without a job
}

// isInScope reports whether a webhook may hear of an event, given their stacks.
func isInScope(h *api.Webhook, e *api.Event) bool {
	if h.Stack == "" || h.Stack == e.Stack {
		return true
	}
	// A webhook that a playbook declares may also ask for events without a stack, such as node.down. It gets no
	// problems of the cluster, because their messages may list the problems of other stacks.
	playbookNamesTypes := h.Declared && len(h.On) > 0
	return playbookNamesTypes && e.Stack == "" && !isProblem(e)
}

// isDefaultChat reports whether people read a webhook's messages, and haven't asked for any types. They want one
// message for one cause, whereas a program may act on each event by its type.
func isDefaultChat(h *api.Webhook) bool {
	isChat := h.Format == api.FormatSlack || h.Format == api.FormatDiscord
	return isChat && len(h.On) == 0
}

func isProblem(e *api.Event) bool { return e.Type == api.ProblemRaised || e.Type == api.ProblemEnded }

// matchesAny reports whether the type of an event matches one of some patterns, such as "backup.*".
func matchesAny(patterns []string, eventType string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, eventType) // an invalid pattern matches nothing
		return matches
	})
}
