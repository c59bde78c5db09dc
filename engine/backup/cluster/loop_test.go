package cluster

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/api/repository"
	"orch/engine/backup/target"
	"orch/engine/control/loop/looptest"
	"orch/engine/image/layerfile"
	"orch/engine/membership/datadir"
	"orch/engine/security/seal"
	"orch/engine/state"
	"orch/internal/restic"
	"orch/internal/restic/restictest"
	"orch/internal/testneed"
)

type rig struct {
	*testing.T
	*Loop
	store *looptest.Store
	repo  restic.Repository
}

func newRig(t *testing.T) *rig {
	url := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(url, restic.ProbePath), 0o700))
	return newRigAt(t, restic.KeyFile{URL: url, Key: restic.NewKey()})
}

// newRigAt returns a rig that backs up to the target of a key file.
func newRigAt(t *testing.T, to restic.KeyFile) *rig {
	r := &rig{T: t, store: looptest.New(state.New()), repo: to.Repository(api.RepositoryPath(api.ClusterSubject))}
	r.Loop = &Loop{
		Store: r.store, Key: seal.NewKey(), CacheDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler),
		Layers:   &layerfile.Store{Dir: t.TempDir(), Room: func() (uint64, error) { return 1 << 30, nil }},
		Restored: func() (*datadir.Restored, error) { return nil, nil },
	}
	secrets := &api.BackupSecrets{RecoveryKey: to.Key, Access: repository.AccessMessage(to.Access)}
	sealed, err := target.Seal(r.Key, "offsite", secrets)
	require.NoError(t, err)
	r.propose(&api.Command{Kind: &api.Command_PutCluster{
		PutCluster: &api.Cluster{Id: "c", Name: "prod", Version: state.CommandSet},
	}})
	r.propose(&api.Command{Kind: &api.Command_PutBackupTarget{
		PutBackupTarget: &api.BackupTarget{
			Name: "offsite", Url: to.URL, Sealed: sealed, KeyDigest: restic.KeyDigest(to.Key),
		},
	}})
	return r
}

func (r *rig) lead() {
	ctx, cancel := context.WithCancel(r.Context())
	done := make(chan struct{})
	go func() { defer close(done); r.store.Lead(ctx, r.Loop.Run) }()
	r.Cleanup(func() { cancel(); <-done })
}

func (r *rig) propose(c *api.Command) {
	c.Version = state.CommandSet
	_, err := r.store.Propose(r.Context(), c)
	require.NoError(r, err)
}

func (r *rig) put(run *api.BackupRun) {
	run.Subject, run.Target, run.Step = api.ClusterSubject, "offsite", api.BackupRunning
	r.propose(&api.Command{Kind: &api.Command_ChangeBackups{
		ChangeBackups: &api.ChangeBackups{PutRuns: []*api.BackupRun{run}},
	}})
}

// work starts a run, and returns its result.
func (r *rig) work(run *api.BackupRun) *api.BackupWork {
	r.put(run)
	stored := func() *api.BackupRun { return r.store.View().BackupRun(run.Subject, run.Id) }
	require.Eventually(r, func() bool { return stored().Worked() }, 3*time.Minute, 10*time.Millisecond)
	return stored().Work
}

func TestBackupVerifyAndForget(t *testing.T) {
	restictest.Need(t)
	r := newRig(t)
	layer := filepath.Join(r.Layers.Dir, "layer")
	require.NoError(t, os.WriteFile(layer, []byte("first"), 0o600))
	require.NoError(t, os.Chtimes(layer, time.Unix(0, 0), time.Unix(0, 0)))
	r.Link = func(_ context.Context, _ []*api.Image, to *layerfile.Store) ([]string, error) {
		require.NoError(t, os.Mkdir(to.Dir, 0o700))
		return nil, os.Link(layer, filepath.Join(to.Dir, "layer"))
	}
	r.lead()
	first := r.work(&api.BackupRun{Id: "1", Kind: api.RunBackup})
	require.Empty(t, first.Error)
	require.EqualValues(t, 3, first.Index)

	// Only a backup that reads the layer again can see this change.
	require.NoError(t, os.WriteFile(layer, []byte("other"), 0o600))
	require.NoError(t, os.Chtimes(layer, time.Unix(0, 0), time.Unix(0, 0)))
	second := r.work(&api.BackupRun{Id: "2", Kind: api.RunBackup, Backup: &api.Backup{Id: first.Snapshot}})
	require.Empty(t, second.Error)
	require.Empty(t, r.work(&api.BackupRun{Id: "3", Kind: api.RunForget, Forget: []string{first.Snapshot}}).Error)

	folder, err := Fetch(t.Context(), r.repo, Wanted{}, t.TempDir())
	require.NoError(t, err)
	header, s, err := folder.ReadState()
	require.NoError(t, err)
	require.Equal(t, second.Index, s.View().Index())
	require.Equal(t, r.Key[:], header.DataKey)
	content, _ := os.ReadFile(filepath.Join(folder.Layers().Dir, "layer"))
	require.Equal(t, "first", string(content))
	content, _ = os.ReadFile(filepath.Join(folder.Dir, stateFile))
	require.True(t, bytes.HasPrefix(content, []byte("age-encryption.org/v1\n-> scrypt ")))

	verify := func(id string, of *api.BackupWork) *api.BackupWork {
		b := &api.Backup{Id: of.Snapshot, Index: of.Index}
		return r.work(&api.BackupRun{Id: id, Kind: api.RunVerify, Backup: b})
	}
	require.Empty(t, verify("4", second).Error)
	require.True(t, verify("5", first).Refuted)
	left, err := os.ReadDir(WorkDir(r.Layers.Dir))
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestThrottlingIsShownWhileARunLasts(t *testing.T) {
	restictest.Need(t)
	testneed.Time(t)
	s := restictest.NewS3(t, nil)
	r := newRigAt(t, restic.KeyFile{URL: s.URL, Access: s.Access, Key: restic.NewKey()})
	r.Link = func(context.Context, []*api.Image, *layerfile.Store) ([]string, error) { return nil, nil }
	r.lead()
	first := r.work(&api.BackupRun{Id: "1", Kind: api.RunBackup})
	require.Empty(t, first.Error)

	require.NoError(t, os.RemoveAll(r.CacheDir)) // only reads of the index are throttled
	s.Set(restictest.Throttled)
	run := &api.BackupRun{Id: "2", Kind: api.RunVerify, Backup: &api.Backup{Id: first.Snapshot}}
	r.put(run)
	isShown := func() bool { return strings.Contains(r.Progress(run).GetDoing(), "retrying: the target throttles") }
	require.Eventually(t, isShown, 3*time.Minute, 10*time.Millisecond)
}

func TestWorkEndsWithItsRun(t *testing.T) {
	r := newRig(t)
	started, stopped := make(chan struct{}), make(chan struct{})
	r.Link = func(ctx context.Context, _ []*api.Image, _ *layerfile.Store) ([]string, error) {
		close(started)
		<-ctx.Done()
		close(stopped)
		return nil, ctx.Err()
	}
	r.lead()
	r.put(&api.BackupRun{Id: "1", Kind: api.RunBackup})
	<-started
	r.put(&api.BackupRun{Id: "1", Kind: api.RunBackup, Epoch: r.store.View().Index(), Outcome: api.OutcomeCancelled})
	<-stopped
	require.Contains(t, r.work(&api.BackupRun{Id: "2", Kind: api.RunRestore}).Error, `no runs of the kind "restore"`)
	require.Nil(t, r.store.View().BackupRun(api.ClusterSubject, "1").Work)
}

func TestBackupsWaitForTheHostsOfARestore(t *testing.T) {
	r := newRig(t)
	record := &datadir.Restored{At: time.Now(), Hosts: []string{"n1"}}
	require.Equal(t, record.At.Add(holdFor), heldUntil(r.store.View(), record))
	r.propose(&api.Command{Kind: &api.Command_PutNode{PutNode: &api.Node{Id: "1", Name: "n1"}}})
	require.Zero(t, heldUntil(r.store.View(), record))
}

// BackUpALayer returns the key of a target with one backup, which has the file "layer" among its layers.
func BackUpALayer(t *testing.T) restic.KeyFile {
	restictest.Need(t)
	key := restic.KeyFile{URL: t.TempDir(), Key: restic.NewKey()}
	require.NoError(t, os.Mkdir(filepath.Join(key.URL, restic.ProbePath), 0o700))
	r := newRigAt(t, key)
	r.Link = func(_ context.Context, _ []*api.Image, to *layerfile.Store) ([]string, error) {
		require.NoError(t, os.Mkdir(to.Dir, 0o700))
		return nil, os.WriteFile(filepath.Join(to.Dir, "layer"), nil, 0o600)
	}
	r.lead()
	require.Empty(t, r.work(&api.BackupRun{Id: "1", Kind: api.RunBackup}).Error)
	return key
}
