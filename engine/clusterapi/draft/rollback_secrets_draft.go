package draft

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
)

// This file puts the values that go back (rollback_secrets.go) into a draft, and says which ones stay.

// restore adds to the draft of a rollback to target the values that go back. It comes before complete.
func (s secretRollback) restore(d *Draft, target *api.Release) error {
	restored := s.restored(target)
	if err := s.checkOtherUsers(d, target, spec.Names(restored)); err != nil {
		return err
	}
	for _, sec := range restored {
		value := proto.CloneOf(s.storedValue(sec))
		// The row's links are about the release that first brought it.
		value.Replaces, value.ReleasedIn, value.Release = "", "", 0
		if s.v.Cluster().GetVersion() >= state.RestoresSecrets {
			value.Replaces = s.currentDigest(sec.Name) // which is current again if the rollback fails
		}
		d.newSecrets = append(d.newSecrets, value)
	}
	if len(restored) > 0 {
		d.warnf("This takes %s back to release %d.", secretNames(spec.Names(restored)), target.Number)
	}
	return nil
}

// checkOtherUsers keeps the rollback of one service from changing others unasked. A secret has one value in a stack.
func (s secretRollback) checkOtherUsers(d *Draft, target *api.Release, secrets []string) error {
	if s.service == "" {
		return nil
	}
	others := spec.Names(filter(d.Release.Spec.Services, func(svc *api.ServiceSpec) bool {
		usesIt := func(name string) bool { return usesSecret(svc, name) }
		return svc.Name != s.service && slices.ContainsFunc(secrets, usesIt)
	}))
	if len(others) == 0 {
		return nil
	}
	if s.scope == AllSecrets {
		d.warnf("This also updates %s, because a secret has one value in a stack.", prose.FirstFew(others))
		return nil
	}
	return refusal(Blocked, fmt.Errorf("since release %d, the only change to %s is in %s, which it shares with %s. "+
		"To undo that for all of them, add --secrets. To go back to an earlier version of the service instead, add "+
		"--keep-secrets", target.Number, s.subject(), secretNames(secrets), prose.FirstFew(others)))
}

// noteKept names the secrets whose values in a completed draft differ from those in its target.
func (s secretRollback) noteKept(d *Draft, target *api.Release) {
	var kept []string // those that --secrets would take back
	var notes []string
	for _, sec := range s.secretsOf(target) {
		if digestIn(d.Release, sec.Name) == sec.Digest {
			continue
		}
		if why := s.whyStays(sec); why != "" {
			note := fmt.Sprintf("Secret %s differs from release %d, and can't go back: %s.",
				sec.Name, target.Number, why)
			if isRotatedByCluster(sec, d.Release) {
				note += fmt.Sprintf(" To give it that value again, run `orch secret rotate %s --from FILE`.", sec.Name)
			}
			notes = append(notes, note)
		} else {
			kept = append(kept, sec.Name)
		}
	}
	s.noteSkipped(d, target)
	if len(kept) > 0 {
		d.warnf("The rollback doesn't undo the change to %s since release %d, because an old key may have been "+
			"revoked. To undo that too, run `%s`.", secretNames(kept), target.Number, s.commandWithSecrets(target))
	}
	d.warn(notes...)
}

// noteSkipped says that a rollback goes past a release that only changed secrets, which may be the one that was meant.
func (s secretRollback) noteSkipped(d *Draft, target *api.Release) {
	skipped, before := s.changeOfAnySecret()
	if skipped == nil || skipped.Number <= target.Number {
		return
	}
	changed := spec.Names(s.changedAlone(skipped))
	staysInEffect := func(name string) bool { return digestIn(d.Release, name) == digestIn(skipped, name) }
	if !slices.ContainsFunc(changed, staysInEffect) {
		return
	}
	text := s.describeChange(skipped) + ", so the rollback skips it."
	// Once a service has gone back, no command for it alone leads forward again.
	if s.service == "" && before.Number != target.Number {
		text += fmt.Sprintf(" To undo just that release, run `%s`.", s.commandWithSecrets(before))
	}
	d.warn(text)
}

// explainRefusal adds to the error of a rollback without a target how a change to secrets can be undone.
func (s secretRollback) explainRefusal(err error) error {
	if skipped, before := s.changeOfAnySecret(); skipped != nil {
		err = refusal(Blocked, fmt.Errorf("%w. %s; to undo that, run `%s`",
			err, s.describeChange(skipped), s.commandWithSecrets(before)))
	}
	if name, before := s.lastChangedClusterSecret(); name != "" {
		err = refusal(Blocked, fmt.Errorf("%w. Secret %s has changed since release %d, and can't go back, because it "+
			"belongs to the cluster. To give it an earlier value, run `orch secret rotate %[2]s --from FILE`",
			err, name, before.Number))
	}
	return err
}

// lastChangedClusterSecret returns the name of the cluster secret that has changed last, and the newest release that
// has another value of it. The name is "" if none has changed.
func (s secretRollback) lastChangedClusterSecret() (name string, before *api.Release) {
	releases := s.standingReleases()
	for _, r := range releases {
		for _, sec := range s.secretsOf(r) {
			if isRotatedByCluster(sec, releases[0]) && sec.Digest != digestIn(releases[0], sec.Name) {
				return sec.Name, r
			}
		}
	}
	return "", nil
}

// isRotatedByCluster reports whether a secret of an earlier release belongs to the cluster, and rotating it there would
// reach the stack as a later release declares it.
func isRotatedByCluster(earlier *api.SecretSpec, later *api.Release) bool {
	now := spec.Find(later.Spec.GetSecrets(), earlier.Name)
	return spec.IsClusterSecret(earlier) && spec.IsClusterSecret(now) && !now.Fixed
}

// changeOfAnySecret returns the release that a rollback with --secrets would undo and its predecessor, if that release
// has only changed secrets. Otherwise both are nil.
func (s secretRollback) changeOfAnySecret() (change, before *api.Release) {
	s.scope = AllSecrets
	change, before = s.lastChange()
	if change == nil || isRollbackRelease(change) {
		return nil, nil
	}
	return change, before
}

func (s secretRollback) describeChange(r *api.Release) string {
	text := fmt.Sprintf("Release %d only changed %s", r.Number, secretNames(spec.Names(s.changedAlone(r))))
	if s.service != "" {
		text += " of " + s.subject()
	}
	return text
}

// commandWithSecrets returns the command that rolls back to target with its secrets. A service has no other way to
// name its target than that it is the next or the last one.
func (s secretRollback) commandWithSecrets(target *api.Release) string {
	if s.service != "" {
		return fmt.Sprintf("orch rollback %s --secrets", s.subject())
	}
	return fmt.Sprintf("orch rollback %s %d --secrets", s.stack, target.Number)
}

// subject returns the name of the stack, or the id of the service.
func (s secretRollback) subject() string {
	if s.service == "" {
		return s.stack
	}
	return spec.ServiceID(s.stack, s.service)
}

// secretNames returns "secret a" or "secrets a and b".
func secretNames(names []string) string {
	if len(names) == 1 {
		return "secret " + names[0]
	}
	return "secrets " + prose.List(names)
}
