package state

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// A generated secret is often the password of a database, and nobody else has it. So its current value lives as long as
// any volume or backup of its stack does. Entries of older command sets find no such rows, so they keep nothing.

// hasVolumesOrBackups reports whether a stack has any row of a volume, also in the trash, or of a backup.
func (v View) hasVolumesOrBackups(stack string) bool {
	ids := api.VolumeID(stack, "")
	return exists(v.db.Prefix(volumeTable, ids)) || exists(v.db.Prefix(backupTable, ids))
}

// markGeneratedSecrets sets OpensVolumes on the current values that orch has generated for a release. It must be called
// before the release is deleted, because only the release's spec says which secrets are generated.
func (w *writer) markGeneratedSecrets(r *api.Release) {
	if !w.hasVolumesOrBackups(r.Stack) {
		return
	}
	for _, declared := range r.Spec.GetSecrets() {
		s := w.secretValue(r.Stack, declared.Name, declared.Digest)
		if isGenerated(declared) && s.GetCurrent() && !s.OpensVolumes {
			s = proto.CloneOf(s)
			s.OpensVolumes = true
			w.put(secretTable, s)
		}
	}
}

func isGenerated(s *api.SecretSpec) bool { return s.Generate > 0 && !s.External && s.Source == nil }

// isNeededByData reports whether a value is a generated one that its stack's volumes or backups may still need.
func (v View) isNeededByData(s *api.SecretValue) bool {
	return s.OpensVolumes && s.Current && v.hasVolumesOrBackups(s.Stack)
}

// pruneLeftoverSecrets deletes the secrets of a stack that is gone, unless its volumes may need them or an operator has
// created them.
func (w *writer) pruneLeftoverSecrets(stack string) {
	if stack == ownedByCluster {
		return
	}
	for _, s := range w.secretsOf(stack) {
		if !w.outlivesReleases(s) {
			w.delete(secretTable, s)
		}
	}
}

// checkGeneratedSecrets refuses the first release of a stack if it relies on a value that has gone with the last volume
// since the release was evaluated.
func (w *writer) checkGeneratedSecrets(r *api.Release) error {
	if w.set < RecordsVolumes {
		return nil
	}
	for _, s := range r.Spec.GetSecrets() {
		if isGenerated(s) && s.Digest != "" && w.secretValue(r.Stack, s.Name, s.Digest) == nil {
			return refuse(Stale, "secret %q of stack %q was deleted meanwhile: plan again", s.Name, r.Stack)
		}
	}
	return nil
}
