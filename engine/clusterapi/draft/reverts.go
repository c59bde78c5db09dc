package draft

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// deployed returns the newest release of a stack with one of the causes, or nil. Later releases are
// operators' own changes. A release with --keep has the operators' replica counts instead of the playbook's.
func deployed(v state.View, stack string, causes ...*api.Phrase) *api.Release {
	for _, r := range slices.Backward(v.Releases(stack)) {
		isCause := func(c *api.Phrase) bool { return c.Code == phrase.CauseOf(r).GetCode() }
		if slices.ContainsFunc(causes, isCause) && r.Outcome != api.OutcomeSuperseded {
			return r
		}
	}
	return nil
}

// declaredCounts returns the newest release that a playbook has made, with that playbook's own replica counts, or nil.
// After --keep, only another evaluation shows them. If that fails, it returns the error with the newest other release.
func (b *Builder) declaredCounts(ctx context.Context, stack string) (*api.Release, error) {
	v := b.View()
	last, plain := deployed(v, stack, phrase.Run, phrase.RunKeep), deployed(v, stack, phrase.Run)
	if last == plain {
		return plain, nil
	}
	s, _, err := b.Evaluator.Evaluate(ctx, v.Bundle(last.BundleHash), last.ParamsJson)
	if err != nil {
		return plain, err
	}
	return &api.Release{Stack: stack, Number: last.Number, Spec: s}, nil
}

// Reverts returns the operators' changes since the newest `orch run` that the draft would undo:
// scaled services, rollbacks, removed services, and parameters that are no longer given.
func (d *Draft) Reverts(v state.View, now time.Time) []string {
	next := d.Release
	last := deployed(v, next.Stack, phrase.Run, phrase.RunKeep)
	if last == nil || len(d.Changes) == 0 {
		return nil
	}
	var all []string
	note := func(what string, r *api.Release) {
		ago := now.Sub(r.CreatedAt.AsTime()).Round(time.Second)
		line := fmt.Sprintf("%s (release %d by %s, %s ago)", what, r.Number, r.By, span.Format(ago))
		if !slices.Contains(all, line) { // one rollback may have removed several services
			all = append(all, line)
		}
	}
	if r := rolledBack(v, last); r != nil && declaresWith(v, next, d.bundle) == declares(v, last) {
		note(phrase.Cause(r), r)
	}
	for _, svc := range next.Spec.Services {
		if r := removedBy(v, last, svc.Name); r != nil {
			note(phrase.Cause(r), r)
		}
	}
	if d.counted != nil {
		for _, s := range scaled(v, d.counted, next.Spec) {
			note(fmt.Sprintf("%s=%d", s.service.Name, s.replicas), s.by)
		}
	}
	if last.Outcome == api.OutcomeRolledBack { // its parameters aren't in effect
		last = current(v, v.Stack(next.Stack))
	}
	given, names := params(next), slices.Sorted(maps.Keys(params(last)))
	last = cmp.Or(rolledBack(v, last), last) // a rollback may have dropped some, or changed their values
	before := params(last)
	for _, name := range names {
		if given[name] == nil && before[name] != nil {
			note(fmt.Sprintf("--set %s=%s", name, strings.Trim(string(before[name]), `"`)), last)
		}
	}
	return all
}

// rolledBack returns the rollback after a release if the stack still runs its result, or nil.
func rolledBack(v state.View, last *api.Release) *api.Release {
	newest := current(v, v.Stack(last.Stack))
	for r := newest; r != nil && r.Number > last.Number; r = v.Release(last.Stack, r.Number-1) {
		if (r.Repeats > 0 || len(r.Origins) > 0) && r.Outcome != api.OutcomeRolledBack &&
			declares(v, newest) != declares(v, last) {
			return r
		}
	}
	return nil
}

// removedBy returns the release in which an operator removed a service that last declares, or nil.
func removedBy(v state.View, last *api.Release, service string) *api.Release {
	now := current(v, v.Stack(last.Stack))
	if count(last, service) < 0 || count(now, service) >= 0 {
		return nil
	}
	for _, r := range v.Releases(last.Stack) {
		if r.Number > last.Number && count(r, service) < 0 {
			return r
		}
	}
	return nil
}

// scale is a replica count that an operator changed.
type scale struct {
	service  *api.ServiceSpec // as declared
	replicas int32            // as running
	by       *api.Release
}

// scaled returns the services whose count an operator has changed from the one in last, and for which s
// declares the same count as last.
func scaled(v state.View, last *api.Release, s *api.StackSpec) []scale {
	var all []scale
	for _, svc := range s.GetServices() {
		now := v.Service(spec.ServiceID(last.Stack, svc.Name))
		before := count(last, svc.Name)
		if svc.Mode != api.ModeReplicated || now == nil || now.Removed || before != svc.Replicas ||
			now.Spec.Replicas == before {
			continue
		}
		if svc.Autoscale != nil || now.Spec.Autoscale != nil || declared(last, svc.Name).GetAutoscale() != nil {
			continue // `replicas` is only its first count
		}
		for _, r := range v.Releases(last.Stack) {
			if r.Number >= last.Number && count(r, svc.Name) == now.Spec.Replicas {
				for count(v.Release(r.Stack, r.Number-1), svc.Name) == now.Spec.Replicas { // --keep has carried it on
					r = v.Release(r.Stack, r.Number-1)
				}
				all = append(all, scale{svc, now.Spec.Replicas, r})
				break
			}
		}
	}
	return all
}

// count returns the replicas of a service that a release declares, or -1.
func count(r *api.Release, service string) int32 {
	if s := declared(r, service); s != nil {
		return s.Replicas
	}
	return -1
}

// params returns the parameters of a release, in JSON.
func params(r *api.Release) map[string]json.RawMessage {
	all := map[string]json.RawMessage{}
	_ = json.Unmarshal([]byte(r.ParamsJson), &all) // evaluated before: an object, or empty
	return all
}

// keepParams returns the given parameters, completed with those of the stack's current release.
func keepParams(v state.View, stack, given string) (string, error) {
	st := v.Stack(stack)
	if st == nil {
		return given, nil
	}
	all := params(current(v, st))
	maps.Copy(all, params(&api.Release{ParamsJson: given}))
	b, err := json.Marshal(all)
	return string(b), err
}

// Amendments returns what operators did to a stack since it was last deployed from a playbook, oldest first.
func Amendments(v state.View, stack string) (all []string) {
	last := deployed(v, stack, phrase.Run, phrase.RunKeep)
	for _, r := range v.Releases(stack) {
		if r.Number > last.GetNumber() && r.Outcome != api.OutcomeRolledBack && r.Outcome != api.OutcomeSuperseded {
			all = append(all, fmt.Sprintf("release %d by %s: %s", r.Number, r.By, phrase.Cause(r)))
		}
	}
	return all
}
