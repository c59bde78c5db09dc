// Package status returns the state of a stack and its services in an operator's words, with the
// reason if they haven't converged. It is pure.
package status

import (
	"time"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
)

// Service returns the status of a service.
func Service(v state.View, svc *api.Service, now time.Time) *api.ServiceStatus {
	s := summarize(v, svc, nil, now)
	if s.needsComposeHint() {
		s.UnlikeCompose = true
		s.Reason += rollout.UnlikeCompose
	}
	s.Conflicts = conflicts(v, svc)
	s.Roles = s.roles()
	s.RolloutAdvice = s.rolloutAdvice()
	if !s.Converged {
		s.AwaitingNodes = int32(len(findAbsent(v, svc)))
	}
	s.Maintenance = s.inMaintenance()
	staleWarning, staleNotes := s.staleFiles()
	s.Problems = append(s.problems(), staleNotes...)

	mainWarning := s.firstWarning()
	// If the old version fails while a canary awaits its promotion, the canary serves all clients. Only operators see
	// it counted as ready: releases go by Progress, where a surge must not make up for a replica.
	if s.Ready == 0 {
		s.Ready = min(s.countServingSurge(), s.Want)
		s.OnlySurgeServes = s.Ready > 0
	}
	surgeWarning := ""
	if s.OnlySurgeServes {
		surgeWarning = onlySurgeWarning
	}
	s.Warning = fullWarning(s.ServiceStatus, mainWarning, surgeWarning, staleWarning, s.hiddenClientsWarning())
	return s.ServiceStatus
}

// Progress is like Service, but its only warning is about closed ports. That is cheaper, and enough to judge a release.
// It leaves out the slots on absent nodes, which a release doesn't wait for.
func Progress(v state.View, svc *api.Service, now time.Time) *api.ServiceStatus {
	s := summarize(v, svc, LeftOutOfRelease(v, svc), now)
	s.Warning = s.closedPortsWarning()
	return s.ServiceStatus
}

// summarize counts the tasks of a service, and derives its state from them and from what the nodes can serve.
func summarize(v state.View, svc *api.Service, leftOut AbsentSlots, now time.Time) *summary {
	svc = v.WithPolicyOfRun(svc)
	s := &summary{
		ServiceStatus: declaredStatus(v, svc),
		view:          v, svc: svc, now: now, node: v.NodeFinder(), leftOut: leftOut,
		closed: findClosed(v, publishedPorts(v, svc.Spec.Ports, svc.Spec.Routes)),
	}
	s.count()
	s.judge()
	s.obstacle = s.judgeReachability()
	s.MonitoredUntil = s.endOfMonitoring()
	return s
}

// summary is the status of a service while it is being computed.
type summary struct {
	// The inputs never change:
	view    state.View
	svc     *api.Service
	now     time.Time
	node    func(id string) *api.Node
	closed  closedPorts
	leftOut AbsentSlots // they are neither wanted nor counted

	*api.ServiceStatus
	tally    tally    // from count
	obstacle obstacle // from judgeReachability
}

// declaredStatus returns the part of a service's status that needs no counting of tasks.
func declaredStatus(v state.View, svc *api.Service) *api.ServiceStatus {
	task := svc.Spec.GetTask()
	s := &api.ServiceStatus{
		Name: svc.Name, Mode: svc.Spec.Mode, Version: svc.Version, Release: svc.Release,
		Image: task.GetImage(), Runtime: task.GetRuntime(), Since: svc.UpdatedAt,
		Autoscale: svc.Spec.Autoscale, Pinned: state.IsPinned(svc), Rollout: v.Rollout(svc.RolloutId),
		Checked: task.GetHealth() != nil && task.Health.Type != api.HealthNone,
	}
	for _, p := range svc.Spec.Ports {
		if p.Publish > 0 {
			s.Ports = append(s.Ports, p)
		}
	}
	http, https := state.PublicPorts(v.RouteSettings())
	for _, r := range svc.Spec.Routes {
		url := spec.RouteURL(r, http, https)
		s.Urls = append(s.Urls, url)
		if text := HandOver(v, svc, r, r.Host); text != "" {
			if s.HandOvers == nil {
				s.HandOvers = map[string]string{}
			}
			s.HandOvers[url] = text
		}
	}
	return s
}
