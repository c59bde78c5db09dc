package backup_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/volume"
)

const missingUploads = "app/data keeps its data, so it may refer to files that are missing: .* written to app/uploads"

func TestLostFilesAreNamedWhateverTheirRank(t *testing.T) {
	for name, edit := range map[string]func(*api.StackSpec){
		"a client with the image of a database": runWebOnPostgresImage,
		"the same without a dependency":         func(s *api.StackSpec) { s.Services[1].Task.Image = "postgres:17" },
		"a database that ranks after its files": func(s *api.StackSpec) {
			s.Services[1].Task.Image = "postgres:17"
			s.Services[0].Task.Image = "minio"
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := journaledBlog(t, edit)
			w.loseNodesOf(uploads)
			_, warnings := w.plan(recoveryOf(uploads))
			require.Regexp(t, missingUploads, warnings)
		})
	}
}

func TestLostFilesThatRankAsADatabaseAreNamedForADatabaseWithDumps(t *testing.T) {
	w, s := newWorld(t), blog(time.Hour)
	runWebOnPostgresImage(s)
	b := s.Volumes[0].Backup
	b.Consistency, b.Dump, b.Restore = api.ConsistencyDump, []string{"dump"}, []string{"load"}
	w.run(s)
	w.pass(10 * time.Minute)
	_, warnings := w.plan(&api.RestoreVolumeRequest{Volume: "app"})
	require.Empty(t, warnings)

	w.loseNodesOf(uploads)
	_, warnings = w.plan(recoveryOf(uploads))
	require.Regexp(t, missingUploads, warnings)
}

func TestLostFilesAreNamedForADatabaseWithoutBackups(t *testing.T) {
	w, s := newWorld(t), blog(time.Hour)
	s.Volumes[0].Backup = nil
	w.run(s)
	w.pass(10 * time.Minute)
	w.loseNodesOf(uploads)
	_, warnings := w.plan(recoveryOf(uploads))
	require.Regexp(t, missingUploads, warnings)
}

func TestALostDatabaseIsNotTakenForTheFilesOfAnother(t *testing.T) {
	const cache = "app/cache"
	w := journaledBlog(t, func(s *api.StackSpec) {
		s.Services[1].Task.Image = "redis"
		s.Services[1].Task.Mounts[0].Source = "cache"
		s.Volumes[1].Name = "cache"
	})
	w.loseNodesOf(cache)
	_, warnings := w.plan(recoveryOf(cache))
	require.Empty(t, warnings)
}

func TestLostFilesAreNamedAfterARecoveryARestoreAndAnUndelete(t *testing.T) {
	w := journaledBlog(t)
	w.loseNodesOf(data)
	w.pass(time.Minute)
	w.accepted(w.Restore(recoveryOf(data)))
	w.pass(5 * time.Minute)
	w.accepted(w.Restore(&api.RestoreVolumeRequest{Volume: "app", At: w.minutesAgo(50)}))
	w.pass(5 * time.Minute)
	w.must(w.Act(volume.Undelete, &api.VolumeRequest{Volume: "app"}))
	w.pass(5 * time.Minute)

	w.loseNodesOf(uploads, journal)
	w.accepted(w.Restore(recoveryOf(journal)))
	_, warnings := w.plan(recoveryOf(uploads))
	require.Regexp(t, missingUploads, warnings)
}
