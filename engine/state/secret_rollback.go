package state

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// A rotation brings a new value with a release. The value records the digest that it Replaces, and that release
// (ReleasedIn and Release). If release 5 rotates A to B, and release 6 supersedes it with C and is rolled back, these
// links lead from C through B to A, which becomes current again.

// undoesSecretRotations is the command set since which a rotated secret returns to its earlier value when the
// release that brought the new one is rolled back.
const undoesSecretRotations = 5

// undoSecretRotations undoes the rotations of a release that is being rolled back, and of the releases that it has
// superseded. A value stays if a release has succeeded with it.
func (w *writer) undoSecretRotations(r *api.Release) {
	if w.set < undoesSecretRotations {
		return
	}
	stable := w.Stack(r.Stack).GetStableRelease()
	for _, s := range w.Secrets() { // a release may also have rotated a secret of the cluster
		if !s.Current {
			continue
		}
		if proven := w.lastProvenValue(s, r, stable); proven != s {
			w.makeCurrent(proven)
		}
	}
}

// escapesSecretLoops is the command set since which a secret whose rotations have repeated a value returns to the value
// in the stable release.
const escapesSecretLoops = 14

// lastProvenValue follows the rotations of a secret back from a value, past those that the rollback of r undoes: the
// ones that came with the releases of its stack after the stable one, up to r.
func (w *writer) lastProvenValue(value *api.SecretValue, r *api.Release, stable uint64) *api.SecretValue {
	isUndone := func(s *api.SecretValue) bool {
		// A failed release doesn't undo an operator's rollback that it has interrupted; see leadsToSaferVersion.
		isRestored := w.set >= RestoresSecrets && w.Release(r.Stack, s.Release).GetPace() != ""
		return s.ReleasedIn == r.Stack && stable < s.Release && s.Release <= r.Number && !isRestored
	}
	for value.Replaces != "" && isUndone(value) {
		replaced := w.secretValue(value.Stack, value.Name, value.Replaces)
		if replaced == nil { // the earlier value is no longer kept
			return value
		}
		// If a secret goes from A to B, C and B again, B's link to A is overwritten, and B and C lead to each other.
		if isLoop := isUndone(replaced) && replaced.Release >= value.Release; isLoop {
			if w.set < escapesSecretLoops {
				return replaced
			}
			// The stable release still knows A. Without one, the oldest value that the links reach has to do.
			inStable := spec.Find(w.Release(r.Stack, stable).GetSpec().GetSecrets(), value.Name)
			return cmp.Or(w.secretValue(value.Stack, value.Name, inStable.GetDigest()), replaced)
		}
		value = replaced
	}
	return value
}

// RestoresSecrets is the command set since which a value that an operator's rollback brings back has those links, too.
const RestoresSecrets = 14

// undoRestoredSecrets follows an operator's rollback that has failed. If no service has stayed with a value that it has
// brought back, the replaced one is current again. Otherwise the next scale or restart would deploy what has failed.
func (w *writer) undoRestoredSecrets(r *api.Release) {
	if w.set < RestoresSecrets || r.Pace == "" {
		return
	}
	for _, s := range w.secretsOf(r.Stack) {
		if !s.Current || s.ReleasedIn != r.Stack || s.Release != r.Number {
			continue
		}
		hasIt := func(svc *api.Service) bool { return declaredDigests(svc)[s.Digest] }
		replaced := w.secretValue(s.Stack, s.Name, s.Replaces)
		if replaced != nil && !slices.ContainsFunc(w.ServicesOf(r.Stack), hasIt) {
			w.makeCurrent(replaced)
		}
	}
}

// detachesSecrets is the command set since which values forget the releases of a stack that is gone.
const detachesSecrets = 12

// detachSecretsFromReleases detaches values from the releases of a stack that is gone. A new stack of that name counts
// its releases from 1 again, and its rollbacks must not undo rotations that it never made.
func (w *writer) detachSecretsFromReleases(stack string) {
	if w.set < detachesSecrets {
		return
	}
	for _, s := range slices.Concat(w.secretsOf(ownedByCluster), w.secretsOf(stack)) {
		if s.ReleasedIn == stack {
			s = proto.CloneOf(s)
			s.ReleasedIn, s.Release = "", 0
			w.put(secretTable, s)
		}
	}
}
