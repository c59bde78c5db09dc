package draft

import (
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

// Operators change a stack between deployments, and the next deployment of the playbook would silently undo that. For
// example, release 4 deploys a playbook with 2 replicas of web, and release 5 scales web to 6. If the playbook still
// says 2, deploying it reverts release 5, so the operator is asked first. If it now says 3, the change is taken as
// intended. With --keep, a deployment keeps the operators' counts and parameters instead.
//
// Throughout this file, last is the newest release that a playbook has made: 4 in the example. It may have failed or
// been rolled back. current returns the release that the stack runs: its newest or, if that has ended without success,
// the stable one if there is any. It is never nil for a stack that has a release.

// lastDeployment returns the newest release that a playbook has made, or nil. Later releases are operators' changes.
func lastDeployment(v state.View, stack string) *api.Release {
	return lastWithCause(v, stack, phrase.Run, phrase.RunKeep)
}

// lastWithCause returns the newest release of a stack that has one of the causes and wasn't superseded, or nil.
func lastWithCause(v state.View, stack string, causes ...*api.Phrase) *api.Release {
	for _, r := range slices.Backward(v.Releases(stack)) {
		isCause := func(c *api.Phrase) bool { return c.Code == phrase.CauseOf(r).GetCode() }
		if slices.ContainsFunc(causes, isCause) && r.Outcome != api.OutcomeSuperseded {
			return r
		}
	}
	return nil
}

// declaredCounts returns the newest release that a playbook has made, with that playbook's own replica counts, or nil.
// A release with --keep has the operators' counts instead, so its playbook is evaluated again. If that fails, the error
// is returned with the newest release without --keep.
func (b *Builder) declaredCounts(ctx context.Context, stack string) (*api.Release, error) {
	v := b.View()
	last := lastDeployment(v, stack)
	withoutKeep := lastWithCause(v, stack, phrase.Run)
	if last == withoutKeep {
		return withoutKeep, nil
	}
	s, _, err := b.Evaluator.Evaluate(ctx, v.Bundle(last.BundleHash), last.ParamsJson)
	if err != nil {
		return withoutKeep, err
	}
	return &api.Release{Stack: stack, Number: last.Number, Spec: s}, nil
}

// Reverts returns the operators' changes since the newest `orch run` that the draft would undo:
// scaled services, rollbacks, removed services, and parameters that are no longer given.
func (d *Draft) Reverts(v state.View, now time.Time) []string {
	next := d.Release
	last := lastDeployment(v, next.Stack)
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
	// A rollback is only undone by deploying the same content that it has rolled back. A changed playbook isn't
	// reported.
	if r := rollbackInEffect(v, last); r != nil && contentHashWith(v, next, d.bundle) == contentHash(v, last) {
		note(phrase.Cause(r), r)
	}
	for _, svc := range next.Spec.Services {
		if r := removedBy(v, last, svc.Name); r != nil {
			note(phrase.Cause(r), r)
		}
	}
	// d.counted is the result of declaredCounts: last, with the counts that its playbook declares. If that playbook
	// can't be evaluated any more, it is the last deployment without --keep, or nil.
	if d.counted != nil {
		for _, s := range scaledServices(v, d.counted, next.Spec) {
			note(fmt.Sprintf("%s=%d", s.service.Name, s.replicas), s.by)
		}
	}
	flags, setBy := droppedParams(v, last, next)
	for _, flag := range flags {
		note(flag, setBy)
	}
	return all
}

// droppedParams returns the parameters of the last deployment that are still in effect and that next doesn't give, as
// --set flags, and the release that has their values.
func droppedParams(v state.View, last, next *api.Release) (flags []string, setBy *api.Release) {
	if last.Outcome == api.OutcomeRolledBack { // its parameters aren't in effect
		last = current(v, v.Stack(next.Stack))
	}
	setBy = last
	if rollback := rollbackInEffect(v, last); rollback != nil {
		setBy = rollback // it may have dropped some, or changed their values
	}
	given, inEffect := params(next), params(setBy)
	// The names come from last, so a parameter that only a rollback has brought back isn't reported.
	for _, name := range slices.Sorted(maps.Keys(params(last))) {
		if given[name] == nil && inEffect[name] != nil {
			flags = append(flags, fmt.Sprintf("--set %s=%s", name, strings.Trim(string(inEffect[name]), `"`)))
		}
	}
	return flags, setBy
}

// rollbackInEffect returns the newest rollback after the release last, or nil. It also returns nil if the stack runs
// what last declares again.
func rollbackInEffect(v state.View, last *api.Release) *api.Release {
	running := current(v, v.Stack(last.Stack))
	for r := running; r != nil && r.Number > last.Number; r = v.Release(last.Stack, r.Number-1) {
		if !isRollbackRelease(r) || r.Outcome == api.OutcomeRolledBack {
			continue
		}
		if contentHash(v, running) == contentHash(v, last) {
			return nil
		}
		return r
	}
	return nil
}

// removedBy returns the release in which an operator removed a service that last declares, or nil.
func removedBy(v state.View, last *api.Release, service string) *api.Release {
	running := current(v, v.Stack(last.Stack))
	if declared(last, service) == nil || declared(running, service) != nil {
		return nil
	}
	for _, r := range v.Releases(last.Stack) {
		if r.Number > last.Number && declared(r, service) == nil {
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

// scaledServices returns the services whose count an operator has changed from the one in last, and for which next
// declares the same count as last.
func scaledServices(v state.View, last *api.Release, next *api.StackSpec) []scale {
	var all []scale
	for _, svc := range next.GetServices() {
		running := v.Service(spec.ServiceID(last.Stack, svc.Name))
		if svc.Mode != api.ModeReplicated || running == nil || running.Removed {
			continue
		}
		if !hasCount(last, svc.Name, svc.Replicas) {
			continue // the playbook changes the count on purpose
		}
		if running.Spec.Replicas == svc.Replicas {
			continue
		}
		if svc.Autoscale != nil || running.Spec.Autoscale != nil || declared(last, svc.Name).Autoscale != nil {
			continue // with autoscale, `replicas` is only the first count
		}
		if by := scaledBy(v, last, svc.Name, running.Spec.Replicas); by != nil {
			all = append(all, scale{service: svc, replicas: running.Spec.Replicas, by: by})
		}
	}
	return all
}

// scaledBy returns the release that has set a service's present count, or nil. That is the first release from last
// onward with that count, or an earlier one from which last has inherited it. So after scaling to 6, 3 and 6, the
// message names the first of the three.
func scaledBy(v state.View, last *api.Release, service string, replicas int32) *api.Release {
	for _, r := range v.Releases(last.Stack) {
		if r.Number < last.Number || !hasCount(r, service, replicas) {
			continue
		}
		// The count may be older than last, if --keep has carried it on.
		for hasCount(v.Release(r.Stack, r.Number-1), service, replicas) {
			r = v.Release(r.Stack, r.Number-1)
		}
		return r
	}
	return nil
}

// hasCount reports whether a release, which may be nil, declares a service with that many replicas.
func hasCount(r *api.Release, service string, replicas int32) bool {
	svc := declared(r, service)
	return svc != nil && svc.Replicas == replicas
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
	last := lastDeployment(v, stack)
	for _, r := range v.Releases(stack) {
		if r.Number > last.GetNumber() && r.Outcome != api.OutcomeRolledBack && r.Outcome != api.OutcomeSuperseded {
			all = append(all, fmt.Sprintf("release %d by %s: %s", r.Number, r.By, phrase.Cause(r)))
		}
	}
	return all
}
