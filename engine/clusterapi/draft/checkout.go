package draft

import (
	"fmt"
	"path"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// A Compose project is named after its folder, so two repositories that both keep it in docker/ declare the same stack.
// So do production and staging, if only --env-file tells them apart. A release therefore records its checkout, and the
// next deployment is compared with that. It is the client's claim, and guards against mistakes, not against operators.

const (
	recordsCheckouts = 14 // the command set since which a release has a checkout
	maxCheckoutItems = 16 // root commits, and env files, that a release records

	recordsVariables     = 15   // the command set since which a checkout has the names of its variables
	maxCheckoutVariables = 1000 // of those with a value, and of those without one
)

// recordedCheckout returns what a release records of the checkout that a client has sent, or nil.
func recordedCheckout(v state.View, given *api.Checkout) *api.Checkout {
	if given == nil || v.Cluster().GetVersion() < recordsCheckouts {
		return nil
	}
	lines := func(texts []string, limit int) (all []string) {
		for _, text := range texts[:min(len(texts), limit)] {
			all = append(all, spec.SourceLine(text))
		}
		return all
	}
	recorded := &api.Checkout{
		Folder: spec.SourceLine(given.Folder), Remote: spec.SourceLine(given.Remote),
		RootCommits: lines(given.RootCommits, maxCheckoutItems), Subfolder: spec.SourceLine(given.Subfolder),
		EnvFiles: lines(given.EnvFiles, maxCheckoutItems),
	}
	if v.Cluster().GetVersion() >= recordsVariables {
		recorded.SetVariables = lines(given.SetVariables, maxCheckoutVariables)
		recorded.UnsetVariables = lines(given.UnsetVariables, maxCheckoutVariables)
	}
	return recorded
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
	// A full clone can't show that it is a fork or has moved if the stack has only been deployed from shallow ones.
	isFirstFullClone := len(before.RootCommits) == 0 && len(now.RootCommits) > 0
	if hasOtherRemote && isFirstFullClone && path.Base(before.Remote) == path.Base(now.Remote) {
		return maybeSameRepository // a fork and a move keep the repository's name
	}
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
