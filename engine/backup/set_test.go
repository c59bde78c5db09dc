package backup_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/simulate"
)

const uploads = "app/uploads"

// blog returns the stack of hourly with a service web, whose uploads have the same backup.
func blog(every time.Duration) *api.StackSpec {
	s, b := hourly()
	b.Every, b.Keep = simulate.Duration(every), &api.BackupKeep{Hourly: 3, Daily: 2}
	files, web := proto.CloneOf(b), proto.CloneOf(s.Services[0])
	files.Service, web.Name, web.Task.Image, web.Task.Mounts[0].Source = "web", "web", "web", "uploads"
	s.Services, s.Volumes = append(s.Services, web), append(s.Volumes, &api.VolumeSpec{Name: "uploads", Backup: files})
	return s
}

// plan returns the backups that a request would restore, by volume, and its warnings.
func (w world) plan(r *api.RestoreVolumeRequest) (map[string]*api.Backup, []string) {
	w.Helper()
	plan, err := backup.Restore(w.view(), r, "", "ann", w.Now)
	w.must(err)
	chosen := map[string]*api.Backup{}
	for _, v := range plan.Volumes {
		chosen[v.Id] = v.Backup
	}
	return chosen, plan.Warnings
}

func TestWhichVolumesComeFirst(t *testing.T) {
	type volume struct{ service, image, name, path, consistency, needs string }
	for name, c := range map[string]struct{ first, second volume }{
		"by image": {
			volume{service: "z", image: "docker.io/library/mariadb:11@sha256:0a", name: "z"},
			volume{service: "a", image: "umami:postgresql-latest", name: "a"},
		},
		"by path": {
			volume{service: "z", name: "z-files", path: "/var/lib/mysql"},
			volume{service: "a", image: "nocodb/nocodb", name: "a", path: "/var/www/html"},
		},
		"a dump":        {volume{service: "z", name: "z", consistency: "dump"}, volume{service: "a", name: "a"}},
		"live files":    {volume{service: "z", name: "z"}, volume{service: "a", name: "a", consistency: "live"}},
		"by dependency": {volume{service: "z", name: "z"}, volume{service: "a", name: "a", needs: "z"}},
		"a file server": {
			volume{service: "z", name: "z", needs: "a"}, volume{service: "a", image: "minio/minio", name: "a"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, s := newWorld(t), blog(time.Hour)
			for i, v := range []volume{c.first, c.second} {
				svc, b := s.Services[i], s.Volumes[i].Backup
				svc.Name, svc.Task.Image, s.Volumes[i].Name = v.service, cmp.Or(v.image, "x"), v.name
				svc.Task.Mounts[0].Source, svc.Task.Mounts[0].Target = v.name, cmp.Or(v.path, "/d")
				b.Service, b.Consistency = v.service, cmp.Or(v.consistency, b.Consistency)
				if v.consistency == api.ConsistencyDump {
					b.Dump, b.Restore = []string{"dump"}, []string{"load"}
				}
				if v.needs != "" {
					svc.DependsOn = []*api.Dependency{{Service: v.needs, Condition: api.ConditionStarted}}
				}
			}
			w.run(s)
			require.Equal(t, []string{"app/" + c.first.name}, w.status().After)
		})
	}
}

// Whenever nodes are lost, and in whichever order their volumes are recovered, the files aren't older than the rows,
// unless their backups were late and the plan says so.
func TestRecoveriesMatch(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		w := newWorld(t)
		w.TB = rapidTB{t, rt}
		every := rapid.SampledFrom([]time.Duration{2 * time.Minute, time.Hour}).Draw(rt, "every")
		for _, id := range []string{data, uploads} { // a backup takes up to half of the shorter period
			w.Data[id] = simulate.Data{Size: rapid.Uint64Range(1, 6<<10).Draw(rt, "MiB") << 20}
		}
		w.run(blog(every))
		w.pass(every + 3*time.Minute)
		for round := range 3 {
			w.pass(time.Duration(rapid.IntRange(0, 240).Draw(rt, "seconds")) * time.Second)
			if rapid.Bool().Draw(rt, "just after the database") {
				newest := backup.Unexpired(w.view(), data)[0]
				for backup.Unexpired(w.view(), data)[0].Id == newest.Id {
					w.must(w.Advance(every / 100))
				}
			}
			for _, n := range w.view().Nodes() {
				w.must(w.NodeDown(n.Id))
			}
			w.must(w.NodeUp(&api.Node{Id: fmt.Sprint("new", round)}))
			got, warnings := map[string]*api.Backup{}, ""
			// Losses in quick succession can keep the files from getting any backup.
			isLate := backup.Statuses(w.view(), backup.Unexpired(w.view(), data)[0].TakenAt.AsTime(), "app")[1].State ==
				api.BackupLate
			for _, id := range rapid.Permutation([]string{data, uploads}).Draw(rt, "order") {
				plan, err := w.Restore(&api.RestoreVolumeRequest{Volume: id, Recover: true})
				w.must(err)
				got[id], warnings = plan.Volumes[0].Backup, warnings+strings.Join(plan.Warnings, "\n")
				w.pass(rapid.SampledFrom([]time.Duration{0, 90 * time.Second}).Draw(rt, "between"))
			}
			matches := slices.Contains(got[uploads].Set.Follows, got[data].ShortID())
			require.True(w, matches || isLate)
			require.Equal(w, !matches, strings.Contains(warnings, "files that are missing"))
			w.pass(90 * time.Second)
		}
	})
}

// rapidTB reports the failures of a world to rapid.
type rapidTB struct {
	testing.TB
	rapid *rapid.T
}

func (t rapidTB) Errorf(format string, args ...any) { t.rapid.Errorf(format, args...) }
func (t rapidTB) FailNow()                          { t.rapid.FailNow() }

// The database is backed up just before each hour and each day end, and the files just after that.
func TestRetentionKeepsWholeSets(t *testing.T) {
	w := newWorld(t)
	w.Data[data] = simulate.Data{Size: 20 << 30}
	w.pass(19 * time.Minute)
	w.run(blog(20 * time.Minute))
	w.pass(40 * time.Hour)
	files := backup.Unexpired(w.view(), uploads)
	require.Less(t, len(backup.Unexpired(w.view(), data)), 2*len(files)+2)
	for _, f := range files {
		chosen, _ := w.plan(&api.RestoreVolumeRequest{Volume: "app", At: f.TakenAt})
		require.Equal(t, f.Id, chosen[uploads].Id)
		require.Equal(t, []string{chosen[data].ShortID()}, f.Set.Follows)
	}
}

func TestFilesOutlastADatabaseThatHangs(t *testing.T) {
	w, s := newWorld(t), blog(time.Hour)
	s.Volumes[0].Backup.Timeout = simulate.Duration(12 * time.Hour)
	w.run(s)
	w.Data[data] = simulate.Data{Size: 1 << 50}
	w.pass(time.Hour)
	require.Equal(t, `"app/data" is backed up first`, backup.Statuses(w.view(), w.Now, "app")[1].WaitsFor)
	for range 30 {
		w.pass(10 * time.Minute)
		require.Equal(t, api.BackupOK, backup.Statuses(w.view(), w.Now, "app")[1].State)
	}
}

// A recovery doesn't give up days of rows because the backups of the files have stalled. A restore of the stack does.
func TestFilesThatHaveFallenBehind(t *testing.T) {
	w := newWorld(t)
	w.run(blog(time.Hour))
	w.Data[uploads] = simulate.Data{Size: 1 << 50}
	w.pass(10 * time.Hour)
	newest := backup.Unexpired(w.view(), data)[0]
	chosen, warnings := w.plan(&api.RestoreVolumeRequest{Volume: "app"})
	require.Contains(t, chosen[uploads].Set.Follows, chosen[data].ShortID())
	require.Contains(t, warnings[0], newest.ShortID()+" of app/data is newer, but is skipped")

	w.must(w.NodeUp(&api.Node{Id: "c"}))
	w.must(w.NodeDown("a"))
	w.must(w.NodeDown("b"))
	chosen, warnings = w.plan(&api.RestoreVolumeRequest{Volume: data, Recover: true})
	require.Equal(t, newest.Id, chosen[data].Id)
	require.Regexp(t, "^the files in app/uploads are 9h59m59s older than the database in app/data", warnings[0])
}

// Backups from before sets existed start no backup at the upgrade, and are restored as before, with a warning.
func TestBackupsOfEarlierReleases(t *testing.T) {
	w := newWorld(t)
	w.run(blog(time.Hour))
	c := &api.ChangeBackups{}
	for _, b := range slices.Concat(backup.Unexpired(w.view(), data), backup.Unexpired(w.view(), uploads)) {
		if b = proto.CloneOf(b); b.Subject == data {
			b.TakenAt = timestamppb.New(w.Now)
		}
		b.Set, c.Put = nil, append(c.Put, b)
	}
	w.must(w.ChangeBackups(c, nil))
	w.pass(30 * time.Minute)
	chosen, warnings := w.plan(&api.RestoreVolumeRequest{Volume: "app"})
	require.Nil(t, chosen[uploads].Set)
	require.Regexp(t, "^the files in app/uploads are 1m59s older than the database", warnings[0])

	w.pass(time.Hour)
	_, warnings = w.plan(&api.RestoreVolumeRequest{Volume: "app"})
	require.Empty(t, warnings)
}

func TestDatabasesOfASetKeepPace(t *testing.T) {
	w, s := newWorld(t), blog(time.Hour)
	s.Services[1].Task.Image = "redis"
	alone, _ := hourly()
	w.run(alone)
	w.pass(25 * time.Minute)
	w.run(s)
	w.pass(3 * time.Hour)
	own, other := backup.Unexpired(w.view(), data), backup.Unexpired(w.view(), uploads)
	for i := range 3 {
		require.Equal(t, own[i].TakenAt.AsTime(), other[i].TakenAt.AsTime())
	}
}

// An operator's backup of one volume stops no other tasks, and is what a recovery brings back.
func TestRequests(t *testing.T) {
	w, s := newWorld(t), blog(time.Hour)
	s.Volumes[1].Backup.Every = simulate.Duration(24 * time.Hour)
	for _, s := range []*api.StackSpec{s, blog(time.Hour)} {
		w.run(s)
		w.must(w.RunBackup(&api.RunBackupRequest{Subject: "app", Kind: api.RunBackup}))
		w.pass(time.Minute)
		require.Equal(t, []string{backup.Unexpired(w.view(), data)[0].ShortID()},
			backup.Unexpired(w.view(), uploads)[0].Set.Follows)
	}
	files := backup.Unexpired(w.view(), uploads)[0]
	w.must(w.RunBackup(&api.RunBackupRequest{Subject: data, Kind: api.RunBackup}))
	w.pass(time.Minute)
	require.Equal(t, files.Id, backup.Unexpired(w.view(), uploads)[0].Id)

	w.must(w.NodeUp(&api.Node{Id: "c"}))
	w.must(w.NodeDown("a"))
	w.must(w.NodeDown("b"))
	chosen, warnings := w.plan(&api.RestoreVolumeRequest{Volume: data, Recover: true})
	require.Equal(t, backup.Unexpired(w.view(), data)[0].Id, chosen[data].Id)
	require.Contains(t, warnings[0], "older than the database")
	require.Contains(t, warnings[0], "`orch volume recover app/data --backup "+files.Set.Follows[0]+"` matches")
}

func TestARequestForAStackNamesItsVolumesWithoutData(t *testing.T) {
	w, s := newWorld(t), blog(time.Hour)
	s.Services[1].Replicas = 0
	w.run(s)
	out, _, err := backup.Request(w.view(), &api.RunBackupRequest{Subject: "app", Kind: api.RunBackup}, "ann", w.Now)
	require.NoError(t, err)
	require.Equal(t, []string{uploads}, out.WithoutData)
	require.Empty(t, out.Skipped, "the backup is complete without them")
}

// The first recovery skips the database's newest backup. If only the database is lost next, so does the second.
func TestASkippedBackupStaysSkipped(t *testing.T) {
	w := newWorld(t)
	w.Data[uploads] = simulate.Data{Size: 20 << 30}
	w.run(blog(time.Hour))
	w.pass(time.Hour)
	matching := backup.Unexpired(w.view(), data)[1]
	w.must(w.NodeDown("a"))
	w.must(w.NodeDown("b"))
	for _, node := range []string{"c", "d"} {
		w.must(w.NodeUp(&api.Node{Id: node}))
	}
	for _, r := range []*api.RestoreVolumeRequest{{Volume: data, Node: "c"}, {Volume: uploads, Node: "d"}} {
		r.Recover = true
		_, err := w.Restore(r)
		w.must(err)
	}
	w.pass(15 * time.Minute)
	w.must(w.NodeDown("c"))
	chosen, _ := w.plan(&api.RestoreVolumeRequest{Volume: data, Recover: true})
	require.Equal(t, matching.Id, chosen[data].Id)
}

// The last backup of a third volume follows an old one of the database. That doesn't keep the files from matching.
func TestAStaleVolumeLeavesTheOthersMatched(t *testing.T) {
	w, s := newWorld(t), blog(time.Hour)
	daily, svc := proto.CloneOf(s.Volumes[1]), proto.CloneOf(s.Services[1])
	daily.Name, daily.Backup.Service, daily.Backup.Every = "assets", "cdn", simulate.Duration(24*time.Hour)
	svc.Name, svc.Task.Mounts[0].Source = "cdn", "assets"
	s.Services, s.Volumes = append(s.Services, svc), append(s.Volumes, daily)
	w.Data[uploads] = simulate.Data{Size: 20 << 30}
	w.run(s)
	w.pass(10 * time.Minute)
	w.must(w.RunBackup(&api.RunBackupRequest{Subject: "app", Kind: api.RunBackup}))
	w.pass(5*time.Hour + time.Minute)
	require.Len(t, w.openRuns(api.RunBackup), 1, "the files are being backed up")

	w.must(w.NodeUp(&api.Node{Id: "c"}))
	w.must(w.NodeDown("a"))
	w.must(w.NodeDown("b"))
	chosen, _ := w.plan(&api.RestoreVolumeRequest{Volume: data, Recover: true})
	require.Equal(t, backup.Unexpired(w.view(), uploads)[0].Set.Follows, []string{chosen[data].ShortID()})
}

// A second request for a stack doesn't settle for files that began before its own backup of the database.
func TestASecondRequestGetsItsOwnFiles(t *testing.T) {
	w := newWorld(t)
	w.run(blog(time.Hour))
	w.Data[uploads] = simulate.Data{Size: 20 << 30}
	request := &api.RunBackupRequest{Subject: "app", Kind: api.RunBackup}
	w.must(w.RunBackup(request))
	_, again, err := backup.Request(w.view(), request, "ann", w.Now)
	require.NoError(t, err)
	require.Nil(t, again)
	w.pass(time.Minute)
	_, again, err = backup.Request(w.view(), request, "ann", w.Now)
	require.NoError(t, err)
	require.Len(t, again.PutRuns, 2)
}

func TestTheCopyOfARemovedNodeDoesNotHoldUpItsStack(t *testing.T) {
	w, s := newWorld(t), blog(time.Hour)
	s.Services[0].Placement = &api.Placement{Constraints: []string{"node.labels.zone == b"}}
	s.Services[1].Mode, s.Services[1].Replicas = api.ModeGlobal, 0
	w.run(s)
	w.must(w.NodeDown("a"))
	request := &api.RunBackupRequest{Subject: "app", Kind: api.RunBackup}
	require.ErrorContains(t, w.RunBackup(request), "is down")
	w.must(w.NodeRemove("a"))
	w.must(w.RunBackup(request))
	w.pass(time.Minute)
	_, err := w.Restore(&api.RestoreVolumeRequest{Volume: "app"})
	require.NoError(t, err)
}
