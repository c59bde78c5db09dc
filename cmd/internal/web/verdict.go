package web

import (
	"cmp"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/verdict"
)

// The pages of a stack and a service start with both answers of its verdict, each with its start and its cause.

// verdictElement puts the notices of both answers side by side.
func verdictElement(health, change notice) *tree.Element {
	return group("verdict", "verdict", health.element("verdict:health"), change.element("verdict:change"))
}

// healthNotice says whether a stack, or one of its services, serves. v is the verdict on the given services.
func (s *clusterState) healthNotice(stack string, v verdict.Verdict, services ...*api.ServiceStatus) notice {
	return notice{
		Tone:   healthBadge(v).Tone,
		Title:  link{Text: "Health: " + verdict.HealthWords(v.Health.State)},
		Since:  sinceText(v.ShownStart()),
		Text:   []string{verdict.WithClosedRoutes(causeText(v.Health.Cause), services...)},
		Causes: s.causeLinks(stack, v.Health.Cause),
	}
}

// changeNotice says how the last change of a stack, or of one of its services, is going.
func (s *clusterState) changeNotice(stack string, v verdict.Verdict) notice {
	n := notice{
		Tone:   changeBadge(v.Change).Tone,
		Title:  link{Text: "Change: " + verdict.ChangeWords(v.Change.State)},
		Since:  sinceText(v.Change.Since),
		Text:   []string{causeText(v.Change.Cause)},
		Causes: s.causeLinks(stack, v.Change.Cause),
	}
	if v.Change.State == api.ChangeNone {
		n.Tone = idle // green would be out of place beside a service that is down
	}
	return n
}

// healthBadge returns the badge of a verdict's health, even if its change is more pressing.
func healthBadge(v verdict.Verdict) badge {
	if isAboutChange := v.Entry().Health == ""; isAboutChange {
		v.Change = &api.ChangeVerdict{State: api.ChangeNone}
	}
	return verdictBadge(v)
}

// changeBadge returns the badge of a change, without regard to health.
func changeBadge(change *api.ChangeVerdict) badge {
	return verdictBadge(verdict.Verdict{Health: &api.HealthVerdict{State: api.HealthOK}, Change: change})
}

func sinceText(t *timestamppb.Timestamp) string {
	if t == nil {
		return ""
	}
	return "since " + render.ClockTime(t)
}

// causeText returns a cause, which may be nil, in words. It isn't capitalized, because it often starts with a name.
func causeText(cause *api.VerdictCause) string {
	if cause.GetCode() == api.CauseSignal { // its own text is a command, for which the UI has a button
		cause = &api.VerdictCause{Service: cause.Service, Text: "its rollout is waiting for an operator"}
	}
	return verdict.Describe(cause)
}

// whyText returns the reason for the badge of a verdict, or "".
func whyText(v verdict.Verdict) string {
	if v.Why() == verdict.Describe(v.Change.Cause) {
		return causeText(v.Change.Cause)
	}
	return v.Why()
}

// causeLinks returns links to the service and the node that a cause, which may be nil, blames.
func (s *clusterState) causeLinks(stack string, cause *api.VerdictCause) (links []link) {
	own := ""
	isAboutRelease := cause.GetCode() == api.CauseRelease || cause.GetCode() == api.CauseSignal
	if cause.GetService() != "" && cause.Text != "" && !isAboutRelease {
		own = spec.ServiceID(stack, cause.Service)
	}
	if id := cmp.Or(cause.GetDependency(), own); id != "" {
		links = append(links, link{"Service " + id, s.linkToService(id).Address})
	}
	if name := cause.GetNode(); name != "" {
		links = append(links, link{"Node " + name, nodeLinks(s, name)[0].Address})
	}
	return links
}
