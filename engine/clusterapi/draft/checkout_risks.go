package draft

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
)

// checkoutRisks returns the signs that a draft's playbook isn't meant for the stack that has its name.
func (d *Draft) checkoutRisks(v state.View) []*api.Risk {
	if !d.isFromPlaybook() || d.Release.Checkout == nil || len(d.Changes) == 0 {
		return nil
	}
	st := v.Stack(d.Release.Stack)
	if st == nil || st.Removed {
		return withoutNil(secondStackRisk(v, d.Release))
	}
	return replacementRisks(currentRelease(v, st), Effective(v, st), d.Release)
}

// replacementRisks compares the next release with the current one, whose stack runs the given spec.
func replacementRisks(current *api.Release, running *api.StackSpec, next *api.Release) []*api.Risk {
	return withoutNil(otherProjectRisk(current, running, next), otherEnvRisk(current, next))
}

func withoutNil(risks ...*api.Risk) []*api.Risk {
	return filter(risks, func(r *api.Risk) bool { return r != nil })
}

// otherProjectRisk returns a risk if the next release comes from another place, and otherwise nil.
func otherProjectRisk(current *api.Release, running *api.StackSpec, next *api.Release) *api.Risk {
	stays := func(svc *api.ServiceSpec) bool { return serviceIn(next, svc.Name) != nil }
	removesAll := len(running.Services) > 0 && !slices.ContainsFunc(running.Services, stays)
	change := projectChange(current, next, removesAll)
	if change == "" {
		return nil
	}
	text := fmt.Sprintf("Stack %s was deployed %s.", next.Stack, change)
	if removesAll {
		text += fmt.Sprintf(" None of its services would stay (%s).", prose.FirstFew(spec.Names(running.Services)))
	}
	return &api.Risk{Name: api.RiskOtherProject, Text: text + " " + howToSeparate(next.Spec)}
}

// otherEnvRisk returns a risk if the next release has another source of variables, and otherwise nil.
func otherEnvRisk(current, next *api.Release) *api.Risk {
	before, now := current.Checkout, next.Checkout
	if before == nil {
		return nil
	}
	if !slices.Equal(before.EnvFiles, now.EnvFiles) {
		text := fmt.Sprintf("Stack %s was deployed with the variables in %s, but this has those in %s. %s",
			next.Stack, envFilesOf(before), envFilesOf(now), howToSeparate(next.Spec))
		return &api.Risk{Name: api.RiskOtherEnv, Text: text}
	}
	lost := filter(now.UnsetVariables, func(name string) bool { return slices.Contains(before.SetVariables, name) })
	if len(lost) > 0 {
		return &api.Risk{Name: api.RiskOtherEnv, Text: fmt.Sprintf("Stack %s was deployed with values for %s, but "+
			"this checkout has no .env. Add that file, or set the variables.", next.Stack, prose.FirstFew(lost))}
	}
	return nil
}

func howToSeparate(s *api.StackSpec) string {
	if isComposeStack(s) {
		return "To deploy a separate stack, name it with -p NAME."
	}
	return "To deploy a separate stack, give it another name in stack()."
}

// projectChange completes "The stack was deployed" with how the places of two releases differ, or returns "" if that is
// no reason for doubt.
func projectChange(current, next *api.Release, removesAll bool) string {
	before, now := current.Checkout, next.Checkout
	if before == nil {
		if removesAll {
			return "without a record of its folder, so it may belong to another project"
		}
		return "" // most likely, this is the first deployment since an upgrade
	}
	places := fmt.Sprintf("from %s, but this is %s", describeCheckout(before), describeCheckout(now))
	isInGit := before.Subfolder != "" && now.Subfolder != ""
	switch relation := relationOf(current, next); {
	case relation == otherRepository, relation == otherFolder:
		return places
	case isInGit && before.Subfolder != now.Subfolder:
		return places // one repository may have several projects
	case relation != sameProject && removesAll:
		return places
	}
	return ""
}

// secondStackRisk returns a risk if a new stack is only new because its Compose project was cloned into a folder with
// another name, and would start on empty volumes. Otherwise it returns nil.
func secondStackRisk(v state.View, next *api.Release) *api.Risk {
	now := next.Checkout
	if !isComposeStack(next.Spec) || now.Subfolder == "" || !isNamedAfter(next.Stack, now.Folder) {
		return nil
	}
	for _, st := range v.Stacks() {
		current := currentRelease(v, st)
		before := current.GetCheckout()
		if before.GetSubfolder() != now.Subfolder || path.Base(before.Folder) == path.Base(now.Folder) {
			continue // it is another project, or -p has made it a separate stack
		}
		if st.Removed || current.Spec.Ttl != nil || len(v.VolumesOf(st.Name)) == 0 {
			continue // it has no data to return to
		}
		if relation := relationOf(current, next); relation == sameProject || relation == maybeSameRepository {
			return &api.Risk{Name: api.RiskSecondStack, Text: fmt.Sprintf("This project runs as stack %s, but its "+
				"folder would make it a second stack, %s, with empty volumes. To update the first one, add -p %[1]s.",
				st.Name, next.Stack)}
		}
	}
	return nil
}

// isNamedAfter reports whether a stack has the name of a folder, apart from its case and its punctuation.
func isNamedAfter(stack, folder string) bool {
	isPunctuation := func(r rune) bool { return !strings.ContainsRune("abcdefghijklmnopqrstuvwxyz0123456789", r) }
	letters := func(name string) string { return strings.Join(strings.FieldsFunc(name, isPunctuation), "") }
	return letters(stack) == letters(strings.ToLower(path.Base(folder)))
}

func isComposeStack(s *api.StackSpec) bool { return s.Labels[spec.ComposeLabel] != "" }

func envFilesOf(c *api.Checkout) string { return cmp.Or(strings.Join(c.EnvFiles, " and "), ".env") }
