package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/prose"
	"orch/internal/span"
	"orch/internal/traffic"
)

const uncompared = "; without requests to the old version, they could not be compared"

// describeCount says what a prober has found in the elapsed time, how much that proves, and what the count leaves out.
func (s *step) describeCount(op *api.Op, got *api.Sample, elapsed time.Duration) string {
	if got.Finding == api.FindingWorse || got.Finding == api.FindingBroken {
		if got.OldRequests == 0 {
			return countsText(got) + got.Reason + uncompared + ", so nothing excuses those failures"
		}
		return countsText(got) + got.Reason
	}
	text := summarizeCount(got, elapsed) + got.Reason
	if until := op.Watch.ExcusedUntil.AsTime(); until.After(op.BegunAt.AsTime()) {
		dependency := strings.TrimPrefix(op.Watch.Dependency, s.svc.Stack+"/")
		if !until.Before(s.now) {
			return dependency + ", which it depends on, has been down, so the new version is untested"
		}
		text += "; " + dependency + ", which it depends on, has restarted or was down"
	} else if op.Watch.ClearedAt != nil {
		text += "; it had failed requests before that, but a recheck didn't show it to be worse"
	}
	isAfterOutage := op.Watch.ClearedAt != nil || op.Watch.ExcusedUntil.AsTime().After(op.BegunAt.AsTime())
	isWithBaseline := state.IsStandingBy(s.rollout) && op.Watch.RecheckSince == nil
	if isWithBaseline && got.OldFailures > 0 {
		// These failures may be much older than the watch, so they must not pass for a part of it.
		if isAfterOutage {
			text += "; the old version's count includes that time"
		} else {
			text += "; the old version's count includes requests from before the switch"
		}
	}
	var silent []string
	for _, id := range got.SilentNodes {
		silent = append(silent, cmp.Or(s.view.Node(id).GetName(), id))
	}
	if len(silent) > 0 {
		text += "; requests through " + prose.FirstFew(silent) + " could not be counted"
	}
	return text
}

func summarizeCount(got *api.Sample, elapsed time.Duration) string {
	within := span.Format(max(elapsed, 0).Round(time.Second))
	untested := ""
	if got.Requests-got.Failures < traffic.Telling {
		untested = ", so it is untested"
	}
	switch {
	case got.Requests == 0:
		return "the new version got no requests in the last " + within + untested
	case got.Finding == api.FindingBothFailing:
		return countsText(got) + "; both have failed at the same time" + untested
	case got.OldRequests == 0:
		return countsText(got) + uncompared + untested
	case got.Requests < fewRequests:
		return countsText(got) + "; that is too little traffic in the last " + within + " to judge it" + untested
	case elapsed > maxCountWindow:
		return countsText(got) + "; that covers its last " + span.Format(maxCountWindow) + " or more"
	}
	return countsText(got) + "; that covers its last " + within
}

func countsText(sample *api.Sample) string {
	return fmt.Sprintf("the new version failed %d of %s, and the old one %d of %d",
		sample.Failures, counted(int(sample.Requests), "request"), sample.OldFailures, sample.OldRequests)
}

// failureDetails returns what the numbers of a verdict don't show, to follow countsText. It may be "".
func failureDetails(verdict traffic.Verdict) (text string) {
	if verdict.HasUsualStalls() {
		return "; requests that hang, such as long polls, don't count, because the old version has had them too"
	}
	if n := verdict.New.Stalls(); n > 0 {
		text += fmt.Sprintf("; the new version left %s hanging", counted(n, "request"))
		if verdict.HasPolls {
			text += ", some of which may be long polls"
		}
	}
	if len(verdict.Tasks) > 0 {
		text += "; nearly all requests to " + prose.FirstFew(verdict.Tasks) + " failed"
	}
	return text
}

// recheckFailure returns why a watch fails at the end of a recheck.
func recheckFailure(op *api.Op, sample *api.Sample) string {
	if sample.Failures == 0 {
		return op.Watch.RecheckReason + "; it served no request in a recheck of " + span.Format(recheckTime)
	}
	return op.Watch.RecheckReason + "; in a recheck, " + countsText(sample)
}

// watchText returns what a rollout waits for during a watch.
func (s *step) watchText(op *api.Op) string {
	switch t := state.TrafficOf(s.rollout); {
	case op.Watch.GetRecheckSince() != nil:
		return fmt.Sprintf("rechecking the new version with %d%% of the requests, because some have failed", t.New)
	case state.IsStandingBy(s.rollout):
		return "watching the new version with all requests, while the old tasks stand by for " +
			span.Format(op.Duration.AsDuration())
	case t.Steered:
		return fmt.Sprintf("watching the new version with %d%% of the requests", t.New)
	}
	return "watching the requests to the new version"
}

// LastWatch returns what the last watch of a successful rollout has seen, or "" for any other rollout. r may be nil.
func LastWatch(r *api.Rollout) string {
	for _, op := range slices.Backward(r.GetJournal()) {
		if op.Kind == api.OpWatch && len(op.Samples) > 0 && r.Outcome == api.OutcomeSucceeded {
			return op.Samples[0].Reason
		}
	}
	return ""
}
