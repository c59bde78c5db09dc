package draft

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
)

// A Compose project is named after its folder, so two repositories that both keep it in docker/ declare the same stack.
// So do production and staging, if only --env-file tells them apart. A release therefore records its checkout, and the
// next deployment is compared with that. It is the client's claim, and guards against mistakes, not against operators.

const (
	recordsCheckouts = 14 // the command set since which a release has a checkout
	maxCheckoutItems = 16 // root commits, and env files, that a release records
)

// recordedCheckout returns what a release records of the checkout that a client has sent, or nil.
func recordedCheckout(v state.View, given *api.Checkout) *api.Checkout {
	if given == nil || v.Cluster().GetVersion() < recordsCheckouts {
		return nil
	}
	lines := func(texts []string) (all []string) {
		for _, text := range texts[:min(len(texts), maxCheckoutItems)] {
			all = append(all, spec.SourceLine(text))
		}
		return all
	}
	return &api.Checkout{
		Folder: spec.SourceLine(given.Folder), Remote: spec.SourceLine(given.Remote),
		RootCommits: lines(given.RootCommits), Subfolder: spec.SourceLine(given.Subfolder),
		EnvFiles: lines(given.EnvFiles),
	}
}

// inheritRootCommits gives a release from a shallow clone the root commits of the current one, if that is from the same
// project. Without them, a later deployment from a fork couldn't be told from another repository. current may be nil.
func inheritRootCommits(current, next *api.Release) {
	now := next.Checkout
	isShallowClone := now.GetSubfolder() != "" && len(now.RootCommits) == 0
	if current != nil && isShallowClone && relationOf(current, next) == sameProject {
		now.RootCommits = slices.Clone(current.Checkout.RootCommits)
	}
}

// Replacement is a sign that a playbook may not be meant for the stack that has its name. The zero value means none.
type Replacement struct {
	Text      string // whole sentences, with the way to deploy it as another stack
	IsRefused bool   // it is from another repository, and keeps none of the stack's services
}

// Replacement compares the draft of a playbook with the checkout that its stack was deployed from.
func (d *Draft) Replacement(v state.View) Replacement {
	st := v.Stack(d.Release.Stack)
	if st == nil || st.Removed || d.Release.Checkout == nil || len(d.Changes) == 0 {
		return Replacement{}
	}
	return replacementOf(currentRelease(v, st), Effective(v, st), d.Release)
}

// replacementOf compares the next release with the current one, whose stack runs the given spec.
func replacementOf(current *api.Release, running *api.StackSpec, next *api.Release) Replacement {
	stays := func(svc *api.ServiceSpec) bool { return serviceIn(next, svc.Name) != nil }
	removesAll := len(running.Services) > 0 && !slices.ContainsFunc(running.Services, stays)
	relation := relationOf(current, next)
	if relation == unknownRepository && removesAll {
		relation = otherRepository // nothing speaks for the same project, and a wrong guess would remove all of it
	}

	text := checkoutChange(current.Checkout, next.Checkout, relation, removesAll)
	if text == "" {
		return Replacement{}
	}
	text = fmt.Sprintf("Stack %s was deployed %s.", next.Stack, text)
	if removesAll {
		text += fmt.Sprintf(" None of its services would stay (%s).", prose.FirstFew(spec.Names(running.Services)))
	}
	if next.Spec.Labels[spec.ComposeLabel] != "" {
		text += " To deploy a separate stack, name it with -p NAME."
	} else {
		text += " To deploy a separate stack, give it another name in stack()."
	}
	return Replacement{Text: text, IsRefused: relation == otherRepository && removesAll}
}

// checkoutChange completes "The stack was deployed" with how two checkouts differ, or returns "" if that is no reason
// for doubt. before may be nil.
func checkoutChange(before, now *api.Checkout, relation checkoutRelation, removesAll bool) string {
	if before == nil {
		if removesAll {
			return "without a record of its folder, so it may belong to another project"
		}
		return "" // most likely, this is the first deployment since an upgrade
	}
	places := fmt.Sprintf("from %s, but this is %s", describeCheckout(before), describeCheckout(now))
	isInGit := before.Subfolder != "" && now.Subfolder != ""
	switch {
	case relation == otherRepository, relation == otherFolder:
		return places
	case isInGit && before.Subfolder != now.Subfolder:
		return places // one repository may have several projects
	case relation == maybeSameRepository && removesAll:
		return places
	case !slices.Equal(before.EnvFiles, now.EnvFiles):
		return fmt.Sprintf("with the variables in %s, but this has those in %s", envFilesOf(before), envFilesOf(now))
	}
	return ""
}

// checkoutRelation is how two checkouts are related.
type checkoutRelation int

const (
	sameProject checkoutRelation = iota
	// maybeSameRepository: they share their history, like a fork or a moved repository, but also like two projects from
	// one template. Or the earlier one wasn't recorded.
	maybeSameRepository
	// unknownRepository: both are in Git, but have nothing to compare, like a shallow clone and one without a remote.
	unknownRepository
	otherRepository
	otherFolder // and at least one of them isn't in Git
)

// relationOf compares the checkouts of two releases. Only the earlier one may lack it.
func relationOf(current, next *api.Release) checkoutRelation {
	before, now := current.Checkout, next.Checkout
	if before == nil {
		return maybeSameRepository
	}
	// The folder only counts without Git, because CI may check every repository out at the same path.
	if before.Subfolder == "" || now.Subfolder == "" {
		if before.Folder == now.Folder {
			return sameProject
		}
		return otherFolder
	}
	if before.Remote != "" && before.Remote == now.Remote {
		return sameProject
	}
	sharesRoot := slices.ContainsFunc(before.RootCommits, func(id string) bool {
		return slices.Contains(now.RootCommits, id)
	})
	isSameLocalFolder := before.Remote == "" && now.Remote == "" && before.Folder == now.Folder
	if sharesRoot && isSameLocalFolder {
		return sameProject
	}
	hasSameCommit := next.Source.GetCommit() != "" && next.Source.GetCommit() == current.Source.GetCommit()
	if sharesRoot || hasSameCommit {
		return maybeSameRepository
	}
	// A shallow clone has no root commits, so only its remote tells.
	hasOtherRemote := before.Remote != "" && now.Remote != ""
	hasOtherHistory := len(before.RootCommits) > 0 && len(now.RootCommits) > 0
	if hasOtherRemote || hasOtherHistory {
		return otherRepository
	}
	if isSameLocalFolder {
		return maybeSameRepository // as before and after a repository's first commit
	}
	return unknownRepository
}

func describeCheckout(c *api.Checkout) string {
	switch {
	case c.Subfolder == "":
		return "the folder " + c.Folder
	case c.Remote == "" && len(c.RootCommits) > 0:
		first := spec.ShortCommit(&api.Source{Commit: c.RootCommits[0]})
		return fmt.Sprintf("%s in a repository that starts with commit %s", c.Folder, first)
	case c.Remote == "":
		return c.Folder + " in a repository without a remote"
	case c.Subfolder == ".":
		return "the repository " + c.Remote
	}
	return fmt.Sprintf("%s/ in the repository %s", c.Subfolder, c.Remote)
}

func envFilesOf(c *api.Checkout) string { return cmp.Or(strings.Join(c.EnvFiles, " and "), ".env") }

// warnOfReplacement warns if the draft's playbook may not be meant for its stack.
func (d *Draft) warnOfReplacement(v state.View) {
	r := d.Replacement(v)
	switch {
	case r.Text == "":
		return
	case r.IsRefused:
		d.warnf("warning: %s To replace this one, `orch deploy` needs --replace.", r.Text)
	case d.isPlan:
		d.warn("warning: " + r.Text)
	default: // by the time that somebody reads this, the release has begun
		current := currentRelease(v, v.Stack(d.Release.Stack))
		d.warnf("warning: %s To undo this release, run `orch rollback %s %d --secrets`.",
			r.Text, current.Stack, current.Number)
	}
}
