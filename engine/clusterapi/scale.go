package clusterapi

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// ScaleService changes the replica counts of services of one stack. A service with autoscale is pinned at its count, or
// unpinned with Auto, which needs no release. All others change in one release.
func (s *Server) ScaleService(
	ctx context.Context, r *connect.Request[api.ScaleServiceRequest],
) (*connect.Response[api.ApplyResponse], error) {
	v := s.Store.View()
	stackName, _ := spec.SplitServiceID(r.Msg.Service)
	pins, counts, err := splitScaling(v, stackName, r.Msg)
	if err != nil {
		return nil, err
	}
	if err := s.mayChange(ctx, stackName); err != nil {
		return nil, err
	}
	stack := v.Stack(stackName) // it exists, because splitScaling has found a service of it
	// A pin can start tasks, so a caller who is limited to stacks needs the same grants as for a release. Effective is
	// the spec that the stack runs, and is only nil if the state lacks its release.
	if current := draft.Effective(v, stack); len(pins) > 0 && current != nil {
		if _, err := s.admit(ctx, v, current); err != nil {
			return nil, err
		}
	}
	for _, pin := range pins {
		if svc := v.Service(pin.ServiceId); pin.Change.Kind == api.ScalePin && pin.Change.To < state.Replicas(svc) {
			if err := draft.CheckRemovedFiles(v, r.Msg.Accept, svc); err != nil {
				return nil, s.draftError(err)
			}
		}
	}
	out := connect.NewResponse(&api.ApplyResponse{Stack: stackName, Release: stack.Release, Stopped: stack.Stopped})
	// The release and each pin are separate entries, and an error doesn't undo the earlier ones. The release comes
	// first, because it has yet to be validated, whereas the pins were checked above.
	if len(counts) > 0 {
		// Scale takes one service and a map of further ones, which may include it.
		id := slices.Min(slices.Collect(maps.Keys(counts)))
		d, err := s.drafts().Scale(ctx, id, counts[id], counts)
		if err == nil && r.Msg.RefuseAbsent {
			err = s.drafts().CheckNewReplicas(ctx, d)
		}
		if err == nil {
			err = draft.RefuseRisks(d.Risks(v, d.DetachedFiles(v), r.Msg.Accept))
		}
		if err != nil {
			return nil, s.draftError(err)
		}
		if out, err = s.commit(ctx, d); err != nil {
			return nil, err
		}
	}
	for _, pin := range pins {
		if err := s.setPin(ctx, pin, out.Msg); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// splitScaling divides the services of a request into pins, for those with autoscale, and new counts by id, for all
// others. A pin fixes the count until an operator ends it.
func splitScaling(
	v state.View, stack string, r *api.ScaleServiceRequest,
) (pins []*api.SetScale, counts map[string]int32, _ error) {
	requested := map[string]int32{}
	maps.Copy(requested, r.Also) // the services after the first
	requested[r.Service] = r.Replicas

	counts = map[string]int32{}
	for _, id := range slices.Sorted(maps.Keys(requested)) {
		svc, count := v.Service(id), requested[id]
		autoscale := svc.GetSpec().GetAutoscale()
		switch {
		case svc == nil || svc.Removed:
			return nil, nil, notFound(v, "service", id)
		case svc.Stack != stack:
			return nil, nil, invalid("service %q isn't in stack %q: scale it separately", id, stack)
		case autoscale == nil && r.Auto:
			return nil, nil, noAutoscale(id)
		case autoscale == nil:
			counts[id] = count
		case r.Auto:
			pins = append(pins, &api.SetScale{ServiceId: id, Change: &api.ScaleChange{Kind: api.ScaleAuto}})
		case count < 0 || count > autoscale.Max:
			return nil, nil, invalid("cannot scale service %q to %d replicas: its autoscale allows 0 to %d; "+
				"for more, raise max in the playbook", id, count, autoscale.Max)
		default:
			pins = append(pins, &api.SetScale{ServiceId: id, Change: &api.ScaleChange{Kind: api.ScalePin, To: count}})
		}
	}
	return pins, counts, nil
}

// setPin commits a pin or its end, unless that changes nothing, and adds the change to a response.
func (s *Server) setPin(ctx context.Context, m *api.SetScale, out *api.ApplyResponse) error {
	old := s.Store.View().Service(m.ServiceId)
	isPin := m.Change.Kind == api.ScalePin
	if isPin && state.IsPinned(old) && state.Replicas(old) == m.Change.To {
		return nil // it is pinned at this count already
	}
	if !isPin && !state.IsPinned(old) {
		return nil
	}
	did := "unpin " + old.GetName()
	if isPin {
		did = fmt.Sprintf("pin %s at %d", old.GetName(), m.Change.To)
	}
	audit.Describe(ctx, &api.AuditEntry{Did: did, About: "stack " + out.Stack})
	m.Change.ReasonPhrase = phrase.ScaleBy(ca.From(ctx).ID)
	if _, err := s.propose(ctx, &api.Command{Kind: &api.Command_SetScale{SetScale: m}}); err != nil {
		return err
	}
	out.Changed = true
	out.Changes = append(out.Changes, describePin(old, s.Store.View().Service(m.ServiceId), isPin))
	return nil
}

// describePin returns what a pin or its end has changed about a service.
func describePin(old, current *api.Service, isPin bool) *api.Change {
	change := &api.Change{
		Action: api.ChangeUpdate, Kind: api.KindService, Name: old.GetName(), Effect: api.EffectInPlace,
	}
	add := func(path string, from, to any) {
		if from != to {
			field := &api.FieldChange{Path: path, Old: fmt.Sprint(from), New: fmt.Sprint(to)}
			change.Fields = append(change.Fields, field)
		}
	}
	add("replicas", state.Replicas(old), state.Replicas(current))
	add("pinned", state.IsPinned(old), isPin)
	return change
}

// GetScaling returns how the count of a service with autoscale is decided, and its recent load.
func (s *Server) GetScaling(
	_ context.Context, r *connect.Request[api.GetScalingRequest],
) (*connect.Response[api.GetScalingResponse], error) {
	v := s.Store.View()
	svc := v.Service(r.Msg.Service)
	switch {
	case svc == nil || svc.Removed:
		return nil, notFound(v, "service", r.Msg.Service)
	case svc.Spec.GetAutoscale() == nil:
		return nil, noAutoscale(svc.Id)
	}
	return connect.NewResponse(s.Scaling(svc, r.Msg.History)), nil
}

func noAutoscale(id string) error {
	return blocked(
		"service %q has no autoscale: set `replicas = autoscale(...)` in its playbook; see `orch doc autoscale`", id)
}
