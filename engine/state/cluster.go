package state

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// IsRehearsal reports whether the cluster was restored only as a test. It then writes to no backup target, orders no
// certificates, sends no webhooks and runs no scheduled jobs, because the real cluster still does all that.
func (v View) IsRehearsal() bool { return v.Cluster().GetLineage().GetRehearsal() }

// putCluster creates the cluster, once; afterwards setCluster changes it.
func (w *writer) putCluster(c *api.Cluster) error {
	if c.GetId() == "" {
		return refuse(Invalid, "a cluster needs an id")
	}
	if old := w.Cluster(); old != nil {
		return refuse(Stale, "this is cluster %q already", old.Id)
	}
	w.put(clusterTable, c)
	return nil
}

// setCluster changes the settings that the command sets. The CA (Trust) and the key for autolock are changed by
// compare-and-set. Version is the cluster's command set, which never decreases.
func (w *writer) setCluster(s *api.SetCluster) error {
	old := w.Cluster()
	if err := w.checkSetCluster(old, s); err != nil {
		return err
	}
	c := proto.CloneOf(old)
	if s.Trust != nil {
		c.Trust = s.Trust
	}
	if len(s.UnlockKey) > 0 || s.ClearUnlockKey {
		c.UnlockKey = s.UnlockKey
	}
	if changesTrustOrLock(s) {
		c.Generation++
	}
	c.Version = max(c.Version, s.Version)
	// Some command sets migrate rows when the cluster reaches them.
	w.markEarlierDays(old.Version, c.Version)
	w.recordReleases(old.Version, c.Version)
	if s.LogArchiveSize != nil {
		c.LogArchiveSize = s.LogArchiveSize
	}
	if s.TagCheckInterval != nil {
		c.TagCheckInterval = s.TagCheckInterval
	}
	if s.Lineage != nil { // the cluster has just been restored from a backup
		c.Lineage = s.Lineage
		for _, t := range w.BackupTargets() {
			t = proto.CloneOf(t)
			t.ReadOnly = s.Lineage.Rehearsal // the real cluster may be using the target
			w.put(backupTargetTable, t)
		}
	}
	if !proto.Equal(c, old) {
		w.put(clusterTable, c)
	}
	return nil
}

func (w *writer) checkSetCluster(old *api.Cluster, s *api.SetCluster) error {
	switch {
	case old == nil:
		return refuse(NotFound, "there is no cluster yet")
	case changesNothing(s):
		return refuse(Invalid, "there is nothing to change")
	case s.GetTrust() != nil && len(s.Trust.GetCurrent().GetCertificate()) == 0:
		return refuse(Invalid, "a cluster's trust needs a current root")
	case len(s.GetUnlockKey()) > 0 && s.ClearUnlockKey:
		return refuse(Invalid, "an unlock key is either set or cleared")
	case s.GetLineage() != nil && !s.Lineage.Rehearsal && w.IsRehearsal():
		return refuse(Invalid, "a rehearsal never becomes a real cluster")
	case changesTrustOrLock(s) && s.Generation != old.Generation:
		return refuse(Stale, "the cluster's trust or lock has changed meanwhile (generation %d, not %d): look again",
			old.Generation, s.Generation)
	}
	return nil
}

// changesTrustOrLock reports whether a command changes the fields that the cluster's generation guards.
func changesTrustOrLock(s *api.SetCluster) bool {
	return s.Trust != nil || len(s.UnlockKey) > 0 || s.ClearUnlockKey
}

func changesNothing(s *api.SetCluster) bool {
	if s == nil {
		return true
	}
	changesOtherFields := s.Version != 0 || s.Lineage != nil || s.LogArchiveSize != nil || s.TagCheckInterval != nil
	return !changesTrustOrLock(s) && !changesOtherFields
}
