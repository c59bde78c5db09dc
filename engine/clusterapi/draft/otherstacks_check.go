package draft

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// checkSharedNetworks refuses a stack that joins a network of another stack that isn't shared, or that takes
// one away that other stacks use.
func checkSharedNetworks(v state.View, stack *api.StackSpec) error {
	if used := v.StillUsed(stack.Name, stack.Networks); used != "" {
		return refusal(Blocked, fmt.Errorf(
			"%s, and stack %q would no longer share it: %s", used, stack.Name, state.LeaveFirst))
	}
	var problems []error
	for _, n := range stack.Networks {
		if !spec.IsInOtherStack(n.Name) {
			continue
		}
		if why := v.JoinProblem(n); why != "" {
			problems = append(problems, spec.Problem{Origin: n.Origin, Text: fmt.Sprintf(
				"network %q can't be joined: %s", n.Name, why)})
		}
	}
	return refusal(Invalid, errors.Join(problems...))
}

// unmetReferences returns the references of a stack to services of other stacks that don't work: the service
// doesn't exist, or can't be reached, or waits for the stack itself.
func unmetReferences(v state.View, stack *api.StackSpec) (problems []error) {
	refs := spec.References(stack)
	if len(refs) == 0 {
		return nil
	}
	all := declarationsAfter(v, stack.Name, stack)
	seen := map[[2]string]bool{}
	for _, r := range refs {
		pair := [2]string{r.Service, r.To}
		if why := all.problemWith(stack.Name, r); why != "" && !seen[pair] {
			seen[pair] = true
			problems = append(problems, spec.Problem{Origin: r.Origin, Text: fmt.Sprintf(
				"service %q refers to %q: %s", r.Service, r.To, why)})
		}
	}
	if loop := all.findCycle(stack.Name); loop != nil {
		problems = append(problems, spec.Problem{Origin: stack.Origin, Text: fmt.Sprintf(
			"services wait for one another: %s", strings.Join(loop, " -> "))})
	}
	return problems
}

// brokenReferences returns the services of other stacks that refer to a stack's services in a way that works now,
// and won't with next (nil: the stack is removed), each with what it refers to.
func brokenReferences(v state.View, stack string, next *api.StackSpec) (all []string) {
	st := v.Stack(stack)
	if st == nil || st.Removed {
		return nil
	}
	now := declarationsAfter(v, stack, Effective(v, st))
	after := declarationsAfter(v, stack, next)
	for _, name := range slices.Sorted(maps.Keys(after.stacks)) {
		if name == stack {
			continue
		}
		for _, r := range spec.References(after.stacks[name]) {
			owner, _ := spec.SplitServiceID(r.To)
			if owner != stack {
				continue
			}
			stopsWorking := now.problemWith(name, r) == "" && after.problemWith(name, r) != ""
			if !stopsWorking {
				continue
			}
			text := fmt.Sprintf("%s refers to %s", spec.ServiceID(name, r.Service), r.To)
			if after.services[r.To] != nil {
				text += " and could no longer reach it"
			}
			if !slices.Contains(all, text) {
				all = append(all, text)
			}
		}
	}
	return all
}

// checkReferences checks the references between a draft and the other stacks. A playbook is refused if it
// lacks something; an operator may still scale, restart or roll back a service that does.
func (d *Draft) checkReferences(v state.View) error {
	lacking := unmetReferences(v, d.Release.Spec)
	if len(lacking) > 0 && d.isFromPlaybook() {
		return refusal(Invalid, errors.Join(lacking...))
	}
	for _, err := range lacking {
		d.warn(err.Error())
	}
	// These are only recorded here, so that plans can show them. Callers refuse them with refuseBroken.
	d.Broken = brokenReferences(v, d.Release.Stack, d.Release.Spec)
	return nil
}

// refuseBroken returns an error if a change would break references of other stacks.
func refuseBroken(broken []string) error {
	if len(broken) == 0 {
		return nil
	}
	return refusal(Blocked, fmt.Errorf(
		"nothing was changed: %s; remove the reference from its playbook first, or use --force",
		strings.Join(broken, "; ")))
}

// CheckRemoval returns an error if the removal of a stack would break references of other stacks.
func CheckRemoval(v state.View, stack string) error {
	return refuseBroken(brokenReferences(v, stack, nil))
}
