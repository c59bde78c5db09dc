package target

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/api/repository"
	"orch/engine/security/seal"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/restic"
)

const (
	defaultClusterEvery = time.Hour
	minClusterEvery     = time.Minute
	maxSecrets          = 256 << 10 // bytes; they are sent to a node with each run
)

// Change is a valid request to add or change a target. The caller gets it from NewChange, and runs Test. As that can
// take minutes, it then calls CheckSince before it stores Target.
type Change struct {
	Target    *api.BackupTarget // to store
	Old       *api.BackupTarget // nil: it is new
	Unchanged bool              // there is nothing to store
	Lost      []*api.Backup     // rows to delete, so that their repositories can be created again; set by Test

	secrets    *api.BackupSecrets
	replace    bool
	keyCluster string // id of the cluster whose key file the recovery key is from; may be empty
}

// NewChange checks a request against the state.
func NewChange(v state.View, key seal.Key, r *api.PutBackupTargetRequest, by string) (*Change, error) {
	if v.IsRehearsal() {
		return nil, fmt.Errorf("%w, so it can't test or change one: do that on the real cluster", restic.ErrReadOnly)
	}
	if !spec.IsName(r.Name) {
		return nil, fmt.Errorf("invalid target name %q: use lowercase letters, digits and hyphens", r.Name)
	}
	location, err := restic.ParseURL(r.Url)
	if err != nil {
		return nil, err
	}
	c := &Change{Old: v.BackupTarget(r.Name), replace: r.Replace, keyCluster: r.KeyCluster}
	var oldSecrets *api.BackupSecrets
	if c.Old != nil {
		if oldSecrets, err = Secrets(key, c.Old); err != nil {
			return nil, err
		}
	}
	// A request that leaves out the recovery key or the interval keeps the old one.
	c.secrets = &api.BackupSecrets{
		RecoveryKey: cmp.Or(r.Secrets.GetRecoveryKey(), oldSecrets.GetRecoveryKey()),
		Access:      cmp.Or(r.Secrets.GetAccess(), &api.BackupAccess{}),
	}
	c.Target = &api.BackupTarget{
		Name: r.Name, Url: location.URL, KeyDigest: restic.KeyDigest(c.secrets.RecoveryKey), CreatedBy: by,
		ClusterEvery: cmp.Or(r.ClusterEvery, c.Old.GetClusterEvery(), durationpb.New(defaultClusterEvery)),
	}
	c.Unchanged = c.Old != nil && hasSameSettings(c.Old, c.Target) && proto.Equal(oldSecrets, c.secrets)
	if err := location.Check(repository.Access(c.secrets.Access)); err != nil {
		return nil, err
	}
	if err := c.check(v); err != nil {
		return nil, err
	}
	c.Target.Sealed, err = Seal(key, r.Name, c.secrets)
	return c, err
}

func hasSameSettings(a, b *api.BackupTarget) bool {
	return a.Url == b.Url && proto.Equal(a.ClusterEvery, b.ClusterEvery)
}

func (c *Change) check(v state.View) error {
	t := c.Target
	switch {
	case c.secrets.RecoveryKey == "":
		return errors.New("a new backup target needs a recovery key")
	case t.ClusterEvery.AsDuration() < minClusterEvery:
		return errors.New("--cluster-every must be at least 1m")
	case proto.Size(c.secrets) > maxSecrets:
		return fmt.Errorf("the keys and certificates of a backup target may have at most %d KiB", maxSecrets>>10)
	case c.Old != nil && !c.replace && !c.Unchanged:
		return fmt.Errorf("backup target %q exists with other settings; --replace changes them", t.Name)
	case c.Old != nil && c.Old.KeyDigest != t.KeyDigest && len(backupsOn(v, t.Name)) > 0:
		return fmt.Errorf("the recovery key of %q can't change, because its backups need it; "+
			"add a target with another name and path", t.Name)
	}
	for _, other := range v.BackupTargets() {
		overlaps := strings.HasPrefix(t.Url+"/", other.Url+"/") || strings.HasPrefix(other.Url, t.Url+"/")
		if overlaps && other.Name != t.Name {
			return fmt.Errorf("backup target %q already uses %s; choose another path", other.Name, other.Url)
		}
	}
	return restic.CheckKey(c.secrets.RecoveryKey)
}

// changesURLOrKey reports whether the target gets another URL or key, so that what is written to the old one is lost.
func (c *Change) changesURLOrKey() bool {
	return c.Old != nil && (c.Old.Url != c.Target.Url || c.Old.KeyDigest != c.Target.KeyDigest)
}

// CheckSince returns an error if the test, which began at the state `tested`, doesn't hold for the state `now`.
func (c *Change) CheckSince(tested, now state.View) error {
	name := c.Target.Name
	if !proto.Equal(c.Old, now.BackupTarget(name)) {
		return fmt.Errorf("backup target %q has changed during the test; try again", name)
	}
	if !c.changesURLOrKey() {
		return nil
	}
	// The test has seen all backups at the new place. Any that is written to the old one since would be left behind.
	for _, run := range now.OpenBackupRuns() {
		if run.Target == name {
			return fmt.Errorf("a %s of %q is using %s; try again when it has ended", run.Kind, run.Subject, c.Old.Url)
		}
	}
	for _, b := range backupsOn(now, name) {
		if tested.Backup(b.Subject, b.Id) == nil {
			return fmt.Errorf("%q was backed up to %s during the test; copy that folder again", b.Subject, c.Old.Url)
		}
	}
	return nil
}

// backupsOn returns the backups on a target that haven't expired, by subject.
func backupsOn(v state.View, target string) (all []*api.Backup) {
	for _, b := range v.Backups() {
		if b.Target == target && b.ExpiredAt == nil {
			all = append(all, b)
		}
	}
	return all
}
