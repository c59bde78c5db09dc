package draft

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// Operators change a stack between deployments, and the next deployment of the playbook would silently undo that. For
// example, release 4 deploys a playbook with 2 replicas of web, and release 5 scales web to 6. If the playbook still
// says 2, deploying it reverts release 5, so the operator is asked first. If it now says 3, the change is taken as
// intended. With --keep, a deployment keeps the operators' counts and parameters instead.
//
// Only the outcome "rolled back" means that a release's changes are gone. A failed release leaves what it has changed.
// So does a superseded one, whose changes the next release may carry on, as when an operator scales during a rollback.

// lastDeployment returns the newest release that a playbook has made, or nil. It may have failed or been rolled back.
// Later releases are operators' changes.
func lastDeployment(v state.View, stack string) *api.Release {
	return lastWithCause(v, stack, phrase.Run, phrase.RunKeep)
}

// lastWithCause returns the newest release of a stack that has one of the causes and wasn't superseded, or nil. A
// superseded release may never have left the queue.
func lastWithCause(v state.View, stack string, causes ...*api.Phrase) *api.Release {
	for _, r := range slices.Backward(v.Releases(stack)) {
		isCause := func(c *api.Phrase) bool { return c.Code == phrase.CauseOf(r).GetCode() }
		if slices.ContainsFunc(causes, isCause) && r.Outcome != api.OutcomeSuperseded {
			return r
		}
	}
	return nil
}

// Reverts returns the operators' changes since the newest `orch run` that the draft would undo:
// scaled services, rollbacks, removed services, and parameters that are no longer given.
func (d *Draft) Reverts(v state.View, now time.Time) []string {
	next := d.Release
	deployment := lastDeployment(v, next.Stack)
	if deployment == nil || len(d.Changes) == 0 {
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
	noteWithoutOrigin := func(what string, r *api.Release) {
		all = append(all, fmt.Sprintf("%s (release %d or earlier)", what, r.Number))
	}
	// A rollback is only undone by deploying the same content that it has rolled back. A changed playbook isn't
	// reported.
	rollback := rollbackInEffect(v, deployment)
	if rollback != nil && d.repeats(v, deployment, rollback) {
		note(phrase.Cause(rollback), rollback)
	}
	for _, value := range d.newSecrets {
		if r := valueUndoneBy(v, deployment, value); r != nil {
			note(fmt.Sprintf("%s, which took back secret %s", phrase.Cause(r), value.Name), r)
		}
	}
	for _, svc := range next.Spec.Services {
		r := removedBy(v, deployment, svc.Name)
		if r == nil {
			continue
		}
		if mayHaveInherited(v, r, svc.Name, api.ActionRemove) {
			noteWithoutOrigin(phrase.Text(phrase.Remove(svc.Name)), r)
		} else {
			note(phrase.Cause(r), r)
		}
	}
	for _, s := range scaledServices(v, d.previousCounts, next.Spec) {
		count := fmt.Sprintf("%s=%d", s.service.Name, s.replicas)
		if mayHaveInherited(v, s.by, s.service.Name, api.ActionScale) {
			noteWithoutOrigin(count, s.by)
		} else {
			note(count, s.by)
		}
	}
	flags, setBy := droppedParams(v, deployment, next)
	for _, flag := range flags {
		note(flag, setBy)
	}
	return all
}

// mayHaveInherited reports whether r, the oldest release with a change to a service, may only have carried that on from
// one that is no longer kept. action is that of the step which makes such a change.
func mayHaveInherited(v state.View, r *api.Release, service, action string) bool {
	followsGap := r.Number > 1 && v.Release(r.Stack, r.Number-1) == nil
	return followsGap && state.Step(r, service).GetAction() != action
}

// droppedParams returns the parameters of the last deployment that are still in effect and that next doesn't give, as
// --set flags, and the release that has their values.
func droppedParams(v state.View, deployment, next *api.Release) (flags []string, setBy *api.Release) {
	if deployment.Outcome == api.OutcomeRolledBack { // its parameters are gone, unlike a failed one's
		deployment = currentRelease(v, v.Stack(next.Stack))
	}
	setBy = deployment
	if rollback := rollbackInEffect(v, deployment); rollback != nil {
		setBy = rollback // it may have dropped some, or changed their values
	}
	given, inEffect := paramsOf(next), paramsOf(setBy)
	// The names come from the deployment, so a parameter that only a rollback has brought back isn't reported: the
	// operator has deployed without it before.
	for _, name := range slices.Sorted(maps.Keys(paramsOf(deployment))) {
		if given[name] == nil && inEffect[name] != nil {
			flags = append(flags, fmt.Sprintf("--set %s=%s", name, strings.Trim(string(inEffect[name]), `"`)))
		}
	}
	return flags, setBy
}

// valueUndoneBy returns the rollback that has taken a secret back from the value that a deployment gave it, if value is
// that one again. Otherwise it returns nil. The typo is then still in .env, whatever else has changed.
func valueUndoneBy(v state.View, deployment *api.Release, value *api.SecretValue) *api.Release {
	if value.Replaces == "" || value.Digest != digestIn(deployment, value.Name) {
		return nil
	}
	hasCurrentValue := func(r *api.Release) bool { return digestIn(r, value.Name) == value.Replaces }
	if by := introducedBy(v, deployment, hasCurrentValue); by != nil && isRollbackRelease(by) {
		return by
	}
	return nil
}

// removedBy returns the release in which an operator removed a service that a deployment declares, or nil.
func removedBy(v state.View, deployment *api.Release, service string) *api.Release {
	running := currentRelease(v, v.Stack(deployment.Stack))
	if serviceIn(deployment, service) == nil || serviceIn(running, service) != nil {
		return nil
	}
	by := introducedBy(v, deployment, func(r *api.Release) bool { return serviceIn(r, service) == nil })
	if by.GetNumber() < deployment.Number {
		return nil // the deployment was to add the service, but was rolled back
	}
	return by
}

// introducedBy returns the release that last made a condition true: after scaling to 6, 3 and 6, the third has brought
// the count 6. The condition must be true of what the stack runs now. The result may be older than the deployment, but
// it is nil unless the condition holds for that or a later release.
func introducedBy(v state.View, deployment *api.Release, holds func(*api.Release) bool) *api.Release {
	releases := v.Releases(deployment.Stack)
	// The search may start at a release that was rolled back. If release 5 scales to 6, and a deployment with --keep is
	// then rolled back, only that deployment leads back to release 5.
	since := filter(releases, func(r *api.Release) bool { return r.Number >= deployment.Number && holds(r) })
	if len(since) == 0 {
		return nil
	}
	first := since[len(since)-1]
	for _, r := range slices.Backward(releases) {
		if r.Number >= first.Number {
			continue
		}
		if r.Outcome == api.OutcomeRolledBack {
			continue // it has left the condition as it was, whatever it declares
		}
		if !holds(r) {
			break
		}
		first = r // the later release has only carried it on, as a restart or --keep does
	}
	return first
}

// paramsOf returns the parameters of a release, in JSON.
func paramsOf(r *api.Release) map[string]json.RawMessage {
	all := map[string]json.RawMessage{}
	_ = json.Unmarshal([]byte(r.ParamsJson), &all) // evaluated before: an object, or empty
	return all
}

// keepParams returns the given parameters, completed with the current release's.
func keepParams(v state.View, stack, given string) (string, error) {
	st := v.Stack(stack)
	if st == nil {
		return given, nil
	}
	all := paramsOf(currentRelease(v, st))
	maps.Copy(all, paramsOf(&api.Release{ParamsJson: given}))
	b, err := json.Marshal(all)
	return string(b), err
}

// Amendments returns what operators did to a stack since it was last deployed from a playbook, oldest first. It
// leaves out the releases that were undone or cut short by a newer one.
func Amendments(v state.View, stack string) (all []string) {
	last := lastDeployment(v, stack).GetNumber()
	later := filter(v.Releases(stack), func(r *api.Release) bool { return r.Number > last })
	if total := int(v.Stack(stack).GetRelease() - last); last > 0 && total > len(later) {
		all = append(all, fmt.Sprintf("(some releases are no longer kept: %d of %d)", total-len(later), total))
	}
	for _, r := range later {
		if r.Outcome != api.OutcomeRolledBack && r.Outcome != api.OutcomeSuperseded {
			all = append(all, fmt.Sprintf("release %d by %s: %s", r.Number, r.By, phrase.Cause(r)))
		}
	}
	return all
}
