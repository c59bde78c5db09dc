package backup_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/clusterapi/draft"
	"orch/engine/spec"
	"orch/engine/volume/volumesnapshot"
)

func (w world) redeploy(edit func(*api.StackSpec)) {
	s := proto.CloneOf(w.view().ReleaseInForce("app").Spec)
	edit(s)
	w.run(s)
}

// snapshotting returns an edit that updates the web service with snapshots of some volumes.
func snapshotting(volumes ...string) func(*api.StackSpec) {
	return func(s *api.StackSpec) {
		web := spec.Find(s.Services, "web")
		web.Task.Image = "web:2"
		web.Update = &api.RolloutPolicy{Snapshot: volumes}
	}
}

func (w world) rollBackData() {
	b := draft.Builder{View: w.State.View}
	d, err := b.RollbackWithData(w.Context(), "app", 0, "ann", w.Now)
	w.must(err)
	_, err = w.Propose(d.Command("ann"))
	w.must(err)
	w.pass(2 * time.Minute)
}

// Validation refuses such a policy for a declared history, but a deployed archive of postgres() may have one.
func TestARolloutTakesNoSnapshotOfAHistory(t *testing.T) {
	w := journaledBlog(t)
	policy := &api.RolloutPolicy{Snapshot: []string{"journal", "uploads"}}
	op := volumesnapshot.Op(w.view(), &api.Rollout{ServiceId: "app/web", Release: 2, Policy: policy}, false)
	require.Equal(t, "uploads", op.GetText())
}

func TestNoRollbackGetsAnEarlierSnapshotOfAHistory(t *testing.T) {
	var history *api.HistorySpec
	w := journaledBlog(t, func(s *api.StackSpec) {
		vol := spec.Find(s.Volumes, "journal")
		history = vol.History
		vol.History = nil
	})
	w.redeploy(snapshotting("journal", "uploads"))
	require.Len(t, volumesnapshot.Complete(w.view(), "app"), 2)

	w.redeploy(func(s *api.StackSpec) {
		snapshotting("uploads")(s)
		spec.Find(s.Volumes, "journal").History = history
	})
	usable := volumesnapshot.Complete(w.view(), "app")
	require.Len(t, usable, 1)
	require.Equal(t, uploads, usable[0].Id)
}

func TestARollbackWithDataDiscardsTheBackupsSinceItsSnapshot(t *testing.T) {
	w := journaledBlog(t)
	w.redeploy(snapshotting("uploads"))
	w.pass(time.Hour)
	ofBadRelease := backup.Unexpired(w.view(), uploads)[0]
	w.rollBackData()
	require.Equal(t, []string{ofBadRelease.Id}, w.discardedIDs(uploads))
}
