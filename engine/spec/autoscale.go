package spec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/internal/span"
)

// ByRequests is the policy that autoscale(requests = ...) stands for.
const ByRequests = "@orch//scaling.star:by_requests"

const (
	defaultDownAfter = 5 * time.Minute
	defaultWarmUp    = 30 * time.Second
)

// MaxReplicas returns the highest count that a replicated service can reach without another release.
func MaxReplicas(s *api.ServiceSpec) int32 {
	if a := s.GetAutoscale(); a != nil {
		return a.Max
	}
	return s.GetReplicas()
}

// GetsRequests reports whether the ingress holds requests or connections from outside the cluster for a service. Only
// those can wake it.
func GetsRequests(s *api.ServiceSpec) bool {
	return len(s.GetRoutes()) > 0 || slices.ContainsFunc(s.GetPorts(), func(p *api.PortSpec) bool {
		return isBehindIngress(p) && p.Protocol != api.ProtocolUDP
	})
}

// isBehindIngress reports whether a port is published by the nodes' ingress, rather than by each task on its host.
func isBehindIngress(p *api.PortSpec) bool { return p.Publish != 0 && p.Mode != api.PortHost }

// minReplicas returns the lowest count that a replicated service can reach by itself.
func minReplicas(s *api.ServiceSpec) int32 {
	if a := s.GetAutoscale(); a != nil {
		return a.Min
	}
	return s.GetReplicas()
}

// FirstCount returns the count with which a new service starts. It is never 0, so that a bad version fails its release.
func FirstCount(a *api.AutoscaleSpec) int32 { return max(a.Min, 1) }

// normalizeAutoscale fills in what follows from the other fields of a service with autoscale.
func normalizeAutoscale(s *api.ServiceSpec) {
	a := s.Autoscale
	if a == nil || s.Mode != api.ModeReplicated {
		return
	}
	s.Replicas = FirstCount(a)
	a.DownAfter = cmp.Or(a.DownAfter, durationpb.New(defaultDownAfter))
	a.WarmUp = cmp.Or(a.WarmUp, durationpb.New(defaultWarmUp))
}

// autoscaleFields rewrites the changed fields of a service in the terms of its playbook, which says replicas =
// autoscale(...). The spec has two fields instead. Its Replicas only follows from min, so that change is dropped. A
// change at the path "autoscale" means that autoscale was added or removed, and is shown as one of replicas.
func autoscaleFields(old, new *api.ServiceSpec, fields []*api.FieldChange) []*api.FieldChange {
	if old.Autoscale == nil && new.Autoscale == nil {
		return fields
	}
	fields = slices.DeleteFunc(fields, func(f *api.FieldChange) bool { return f.Path == "replicas" })
	for _, f := range fields {
		if f.Path == "autoscale" {
			f.Path = "replicas"
			f.Old = replicasText(old)
			f.New = replicasText(new)
		}
	}
	return fields
}

// replicasText returns the replicas of a service about as a playbook writes them, without defaults.
func replicasText(s *api.ServiceSpec) string {
	a := s.Autoscale
	switch {
	case s.Mode != api.ModeReplicated:
		return ""
	case a == nil:
		return fmt.Sprint(s.Replicas)
	}
	text := fmt.Sprintf("autoscale(min = %d, max = %d", a.Min, a.Max)
	// autoscale(requests = 50) is stored as the policy ByRequests with the parameters {"target":50}.
	target, hasTarget := strings.CutPrefix(a.ParamsJson, `{"target":`)
	switch {
	case a.Policy == ByRequests && hasTarget:
		text += ", requests = " + strings.TrimSuffix(target, "}")
	case a.ParamsJson != "" && a.ParamsJson != "{}":
		text += ", policy = " + a.Policy + ", params = " + a.ParamsJson
	case a.Policy != "":
		text += ", policy = " + a.Policy
	}
	if d := a.DownAfter.AsDuration(); a.DownAfter != nil && d != defaultDownAfter {
		text += fmt.Sprintf(", down_after = %q", span.Format(d))
	}
	if a.SleepAfter != nil {
		text += fmt.Sprintf(", sleep_after = %q", span.Format(a.SleepAfter.AsDuration()))
	}
	if d := a.WarmUp.AsDuration(); a.WarmUp != nil && d != defaultWarmUp {
		text += fmt.Sprintf(", warm_up = %q", span.Format(d))
	}
	if len(a.Ignore) > 0 {
		text += ", ignore = " + plainJSON(a.Ignore)
	}
	return text + ")"
}
