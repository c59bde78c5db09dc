package draft

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// A rollback keeps the values of secrets, because an old key may have been revoked. But whoever corrects a URL in .env
// has changed a setting, and may not know that orch has made it a secret. So a release that changed nothing but such
// values is undone like any other. With the code 1 or 2, and the values A or B:
//
//	release  cause          code, value  a rollback after it
//	1        deploy         1, A
//	2        deploy         2, A         goes to 1
//	3        deploy         2, B         goes to 2, with A
//	4        rollback to 2  2, A         goes to 1
//
// What goes back only depends on the target, and not on whether it was named, as clients name the one that they have
// previewed. So naming release 1 after 3 keeps B: that rollback also changes the code.

// SecretScope says which secrets a rollback takes back to their earlier values.
type SecretScope int

// The scopes of a rollback.
const (
	AutomaticSecrets SecretScope = iota // those that orch has made by itself, from releases that changed nothing else
	AllSecrets                          // --secrets
	NoSecrets                           // --keep-secrets
)

// secretRollback decides what the rollback of a stack, or of one of its services, does about secrets.
type secretRollback struct {
	v       state.View
	stack   string
	service string // "": the whole stack
	scope   SecretScope
}

// lastChange returns the release whose values the rollback takes back if no target is named, and the target for that.
// Both are nil if the last change was one of the content instead.
func (s secretRollback) lastChange() (change, target *api.Release) {
	if s.scope == NoSecrets {
		return nil, nil
	}
	releases := s.standingReleases()
	if len(releases) == 0 {
		return nil, nil
	}
	content := s.hash(releases[0])
	newest := releases[0].Number // the later ones have been undone by a rollback
	for _, r := range releases {
		if r.Number > newest {
			continue
		}
		if s.hash(r) != content {
			break
		}
		if !isRollbackRelease(r) {
			if s.hasValuesToUndo(r) {
				return r, s.predecessor(r)
			}
			continue
		}
		returnedTo := restoredRelease(r, s.service)
		if returnedTo == 0 {
			continue // it has only rolled back other services
		}
		// A rollback has named the secrets that it has kept, and the operator now adds --secrets.
		previousTarget := s.v.Release(s.stack, returnedTo)
		if s.scope == AllSecrets && previousTarget != nil && len(s.restored(previousTarget)) > 0 {
			return r, previousTarget
		}
		if !hasContentSucceededSince(s.v, r) {
			break // it is in progress or has failed, and the next rollback tries it again
		}
		newest = returnedTo
	}
	return nil, nil
}

// hasValuesToUndo reports whether a release has only changed secrets, and the rollback would take one of them back.
func (s secretRollback) hasValuesToUndo(r *api.Release) bool {
	if s.scope == AutomaticSecrets && !s.changesOnlyAutomaticSecrets(r) {
		return false
	}
	return slices.ContainsFunc(s.changedAlone(r), func(before *api.SecretSpec) bool {
		isInEffect := s.currentDigest(before.Name) == digestIn(r, before.Name)
		return isInEffect && s.whyStays(before) == ""
	})
}

// restored returns the secrets that get their values from target again, as that declares them.
func (s secretRollback) restored(target *api.Release) []*api.SecretSpec {
	differing := filter(s.secretsOf(target), func(sec *api.SecretSpec) bool {
		return sec.Digest != s.currentDigest(sec.Name) && s.whyStays(sec) == ""
	})
	if s.scope == AllSecrets || len(differing) == 0 {
		return differing
	}
	releases := s.standingReleases()
	if s.scope == NoSecrets || len(releases) == 0 || s.hash(releases[0]) != s.hash(target) {
		return nil
	}
	toUndo := filter(releases, func(r *api.Release) bool {
		return r.Number > target.Number && s.changesOnlyAutomaticSecrets(r)
	})
	// Those releases have to lead from the current value all the way back. A rotation among them breaks the chain.
	return filter(differing, func(sec *api.SecretSpec) bool {
		digest := s.currentDigest(sec.Name)
		for _, r := range toUndo {
			if digestIn(r, sec.Name) == digest {
				digest = digestIn(s.predecessor(r), sec.Name)
			}
		}
		return digest == sec.Digest
	})
}

// changesOnlyAutomaticSecrets reports whether a release has changed values that orch has made secrets by itself, and
// nothing else in its stack.
func (s secretRollback) changesOnlyAutomaticSecrets(r *api.Release) bool {
	// An operator who rotates a value treats it as a key. A scale or a restart only passes the current values on.
	if !state.IsDeploy(r) && !isRollbackRelease(r) {
		return false
	}
	s.service = ""
	changed := s.changedAlone(r)
	isDeclaredByUser := func(before *api.SecretSpec) bool {
		return !isAutomaticSecret(r.Spec, spec.Find(r.Spec.Secrets, before.Name))
	}
	return len(changed) > 0 && !slices.ContainsFunc(changed, isDeclaredByUser)
}

// changedAlone returns the secrets to which a release has given other values, as its predecessor declares them. It
// returns none if the release has also changed the content.
func (s secretRollback) changedAlone(r *api.Release) []*api.SecretSpec {
	before := s.predecessor(r)
	changed := filter(s.secretsOf(before), func(sec *api.SecretSpec) bool {
		return sec.Digest != digestIn(r, sec.Name)
	})
	if len(changed) == 0 || s.hash(before) != s.hash(r) {
		return nil
	}
	return changed
}

// whyStays returns why no rollback can give a secret the value that it has in an earlier release, or "".
func (s secretRollback) whyStays(earlier *api.SecretSpec) string {
	switch {
	case spec.IsClusterSecret(earlier):
		return "that value belongs to the cluster, which other stacks share"
	case earlier.External != s.v.HasOwnSecret(s.stack, earlier.Name):
		return "an operator has since created or removed the stack's own value"
	case earlier.Fixed || RunningSecret(s.v, s.stack, earlier.Name).GetFixed():
		return "the stack forbids its rotation"
	case s.storedValue(earlier) == nil:
		return "that value is no longer stored"
	}
	return ""
}

// storedValue returns the stack's value of a secret as a release declares it, or nil.
func (s secretRollback) storedValue(sec *api.SecretSpec) *api.SecretValue {
	for _, value := range s.v.SecretValues(s.stack, sec.Name) {
		if value.Digest == sec.Digest {
			return value
		}
	}
	return nil
}

func (s secretRollback) currentDigest(secret string) string {
	return s.v.CurrentSecret(s.stack, secret).GetDigest()
}

// secretsOf returns the secrets of a release, which may be nil, that concern the rollback.
func (s secretRollback) secretsOf(r *api.Release) []*api.SecretSpec {
	return filter(r.GetSpec().GetSecrets(), func(sec *api.SecretSpec) bool {
		return s.service == "" || usesSecret(serviceIn(r, s.service), sec.Name)
	})
}

// hash returns a hash of the part of a release's content that the rollback concerns.
func (s secretRollback) hash(r *api.Release) string {
	if s.service == "" {
		return contentHash(s.v, r)
	}
	return serviceHash(serviceIn(r, s.service))
}

// standingReleases returns the releases that weren't rolled back automatically, newest first.
func (s secretRollback) standingReleases() []*api.Release {
	releases := filter(s.v.Releases(s.stack), func(r *api.Release) bool { return !wasAborted(r) })
	slices.Reverse(releases)
	return releases
}

// predecessor returns the newest release before r that has worked, or nil if none is kept.
func (s secretRollback) predecessor(r *api.Release) *api.Release {
	for _, before := range slices.Backward(s.v.Releases(s.stack)) {
		if before.Number < r.Number && hasWorked(s.v.Stack(s.stack), before) {
			return before
		}
	}
	return nil
}
