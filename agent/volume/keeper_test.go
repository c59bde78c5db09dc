package volume_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/task"
	"orch/agent/volume"
	"orch/engine/api"
)

// runtime has its volumes in real folders. The real runtimes pass the same cases in agent/runtime/runtimetest.
type runtime struct {
	name, dir string

	mu      sync.Mutex
	volumes []task.Volume
	hangs   bool
	inUse   bool // RemoveVolume fails
	remote  bool
	running []*task.Task
}

func (f *runtime) runningTasks() []*task.Task {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.running
}

func (f *runtime) Name() string { return f.name }

func (f *runtime) set(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

func (f *runtime) Volumes(ctx context.Context) ([]task.Volume, error) {
	f.mu.Lock()
	all, hangs := slices.Clone(f.volumes), f.hangs
	f.mu.Unlock()
	if hangs {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return all, nil
}

func (f *runtime) CreateVolume(_ context.Context, v task.Volume) error {
	if v.Place == "" {
		v.Place = api.VolumeName(v.ID, v.Generation)
	}
	v.Folder = filepath.Join(f.dir, v.Place)
	f.set(func() { f.volumes = append(f.volumes, v) })
	return os.Mkdir(v.Folder, 0o755)
}

func (f *runtime) RemoveVolume(_ context.Context, v task.Volume) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.inUse {
		return errors.New("it is in use")
	}
	f.volumes = slices.DeleteFunc(f.volumes, func(o task.Volume) bool { return o.Place == v.Place })
	return os.RemoveAll(v.Folder)
}

func (f *runtime) SharesFiles(context.Context) (bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.remote, nil
}

// rig is the keeper of node n1 on a fake clock.
type rig struct {
	*testing.T
	k               *volume.Keeper
	docker, process *runtime
	file            string
	index           uint64
	end             func()
}

func bubble(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{
			docker: &runtime{name: "docker", dir: t.TempDir()}, process: &runtime{name: "process", dir: t.TempDir()},
			T: t, file: filepath.Join(t.TempDir(), "replaced.json"), end: func() {},
		}
		r.restart()
		defer func() { r.end() }()
		test(r)
	})
}

func (r *rig) restart() {
	r.end()
	r.k = volume.New(volume.Config{
		NodeID: "n1", Runtimes: []volume.Runtime{r.docker, r.process}, File: r.file,
		ReadFoldersFile: r.readFoldersFile(), Running: r.docker.runningTasks,
		Logger: slog.New(slog.DiscardHandler),
	})
	ctx, cancel := context.WithCancel(r.Context())
	var work sync.WaitGroup
	work.Go(func() { r.k.Run(ctx) })
	r.end = func() { cancel(); work.Wait() }
}

func (r *rig) check(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) order(rows ...*api.Volume) {
	r.index++
	r.k.Follow(proto.CloneOf(&api.VolumeOrders{Index: r.index, Volumes: rows}))
	synctest.Wait()
}

func (r *rig) pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// create gives Docker a volume, and returns its folder.
func (r *rig) create(v task.Volume) string {
	r.check(r.docker.CreateVolume(r.Context(), v))
	all, _ := r.docker.Volumes(r.Context())
	return all[len(all)-1].Folder
}

func (r *rig) fill(folder string) {
	r.check(os.WriteFile(filepath.Join(folder, "x"), make([]byte, 1<<16), 0o644))
}

// changed reports whether the keeper has signaled since the last call.
func (r *rig) changed() bool {
	select {
	case <-r.k.Changed():
		return true
	default:
		return false
	}
}

// wantHeld compares the report with the places that it should have.
func (r *rig) wantHeld(places ...string) {
	r.Helper()
	var got []string
	for _, h := range r.k.Report().Held {
		got = append(got, h.Place)
	}
	if !slices.Equal(got, places) {
		r.Errorf("held: %q, want %q", got, places)
	}
}

type change = func(*api.Volume)

// row returns a row of a managed volume of Docker on n1, after changes.
func row(id string, changes ...change) *api.Volume {
	v := &api.Volume{Id: id, Number: 1, Kind: api.VolumeManaged, Runtime: "docker", NodeId: "n1", ChosenAt: second(1)}
	for _, c := range changes {
		c(v)
	}
	return v
}

func second(n int64) *timestamppb.Timestamp { return &timestamppb.Timestamp{Seconds: n} }

func exists(v *api.Volume)       { v.Exists = true }
func adopted(v *api.Volume)      { v.Adopted = true }
func external(v *api.Volume)     { v.Kind = api.VolumeExternal }
func folder(v *api.Volume)       { v.Kind = api.VolumeFolder }
func trashed(v *api.Volume)      { v.Trash = &api.VolumeTrash{At: second(10)} }
func purged(v *api.Volume)       { v.Trash = &api.VolumeTrash{At: second(10), Purge: true} }
func otherMark(v *api.Volume)    { v.Exists, v.Mark = true, "other" }
func generation(n uint64) change { return func(v *api.Volume) { v.Generation, v.Number = n, n+1 } }

func moving(from, to, step string) change {
	return func(v *api.Volume) {
		v.NodeId, v.Exists = from, true
		v.Operation = &api.VolumeOperation{
			Id: "op", Source: from, Target: to, Generation: 1, Step: step, Seq: 1,
			StartedAt: second(5), StepAt: second(9),
		}
	}
}

func TestReports(t *testing.T) {
	bubble(t, func(r *rig) {
		data, bound := r.create(task.Volume{ID: "s/data"}), t.TempDir()
		r.create(task.Volume{ID: "s/lost", Unowned: true})
		r.create(task.Volume{Place: "used"})
		r.create(task.Volume{Place: "unused"})
		if r.pass(time.Hour); r.changed() || r.k.Report() != nil {
			t.Fatal("it reports without orders")
		}
		rows := []*api.Volume{
			row("s/used", external), row("s/absent", external), row("s/"+bound, folder), row("s/"+bound+"/no", folder),
		}
		for range 2 {
			if r.order(rows...); !r.changed() || r.k.Report().Index != r.index || len(r.k.Report().Runtimes) != 2 {
				t.Fatalf("after orders: %v", r.k.Report())
			}
		}
		r.wantHeld(bound, "orch_s_data", "orch_s_lost", "used")
		before := r.k.Report().Held
		if !before[1].Empty || before[1].Mark == "" || before[1].Unowned || !before[2].Unowned {
			t.Errorf("held: %v", before)
		}
		if r.pass(time.Hour); r.changed() {
			t.Error("it reports although nothing has changed")
		}
		r.fill(data)
		r.pass(10 * time.Second)
		if now := r.k.Report().Held[1]; !r.changed() || now.Empty || now.Mark != before[1].Mark {
			t.Errorf("with a file: %v", now)
		}
		r.check(os.RemoveAll(data))
		r.k.Rescan()
		synctest.Wait()
		r.wantHeld(bound, "orch_s_lost", "used")
	})
}

func TestARuntimeThatHangsIsLeftOut(t *testing.T) {
	bubble(t, func(r *rig) {
		r.create(task.Volume{ID: "s/data"})
		r.check(r.process.CreateVolume(r.Context(), task.Volume{ID: "s/plain"}))
		r.order()
		r.docker.set(func() { r.docker.hangs = true })
		r.order(row("s/data", exists))
		for range 2 {
			if got := r.k.Report(); got.Index != 2 || !slices.Equal(got.Runtimes, []string{"process"}) {
				t.Errorf("report: %v", got)
			}
			r.wantHeld("orch_s_plain")
			r.pass(time.Minute)
		}
		if _, err := r.k.Admit(r.Context(), mounts(&api.VolumeSpec{Name: "data"}), true); err == nil {
			t.Error("a task was admitted")
		}
		r.docker.set(func() { r.docker.hangs = false })
		r.pass(time.Minute)
		r.wantHeld("orch_s_data", "orch_s_plain")
	})
}

func TestPurge(t *testing.T) {
	ours, unowned := task.Volume{ID: "s/data"}, task.Volume{ID: "s/data", Unowned: true}
	for name, c := range map[string]struct {
		has     task.Volume
		rows    []*api.Volume
		deleted bool
	}{
		"purged":             {ours, []*api.Volume{row("s/data", purged)}, true},
		"adopted":            {unowned, []*api.Volume{row("s/data", purged, adopted)}, true},
		"without a row":      {task.Volume{ID: "s/data", OnRemove: api.OnRemoveDelete}, nil, false},
		"in the trash":       {ours, []*api.Volume{row("s/data", trashed)}, false},
		"another generation": {ours, []*api.Volume{row("s/data", purged, generation(1))}, false},
		"also current":       {ours, []*api.Volume{row("s/data", purged), row("s/data")}, false},
		"unowned":            {unowned, []*api.Volume{row("s/data", purged)}, false},
		"external":           {task.Volume{Place: "data"}, []*api.Volume{row("s/data", purged, external)}, false},
		"incoming again": {task.Volume{ID: "s/data", Generation: 1}, []*api.Volume{
			row("s/data", purged, generation(1)), row("s/data", moving("n2", "n1", api.VolumeCopy)),
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				data := r.create(c.has)
				r.order(c.rows...)
				if _, err := os.Stat(data); (err != nil) != c.deleted || (len(r.k.Report().Held) == 0) != c.deleted {
					t.Errorf("its folder: %v; report: %v", err, r.k.Report())
				}
			})
		})
	}
}

func TestAPurgeIsRetriedAlsoWithoutFiles(t *testing.T) {
	bubble(t, func(r *rig) {
		r.check(os.Remove(r.create(task.Volume{ID: "s/data"})))
		r.docker.set(func() { r.docker.inUse = true })
		r.order(row("s/data", purged))
		r.wantHeld("orch_s_data")
		r.docker.set(func() { r.docker.inUse = false })
		r.pass(10 * time.Second)
		r.wantHeld()
	})
}

func TestTheAgentOnlyDecidesToDeleteWithoutOrders(t *testing.T) {
	bubble(t, func(r *rig) {
		r.create(task.Volume{ID: "s/a"})
		r.create(task.Volume{ID: "s/b"})
		r.create(task.Volume{ID: "s/a", Unowned: true, Place: "unowned"})
		if r.k.Unordered() {
			t.Error("before its first session")
		}
		r.k.Follow(nil)
		a, err := r.k.Answer(r.Context(), &api.VolumeQuery{Remove: "s/a"})
		if !r.k.Unordered() || err != nil || len(a.Volumes) != 1 || a.Volumes[0].Id != "s/b" {
			t.Errorf("with an older engine: %v, %v", a, err)
		}
		r.order()
		r.k.Follow(nil)
		if _, err := r.k.Answer(r.Context(), &api.VolumeQuery{Remove: "s/b"}); r.k.Unordered() || err == nil {
			t.Error("after orders")
		}
		r.wantHeld("unowned", "orch_s_b")
	})
}

func TestSizesCountLinksOnceAndHolesNot(t *testing.T) {
	bubble(t, func(r *rig) {
		data := r.create(task.Volume{ID: "s/data"})
		r.fill(data)
		size := func() uint64 {
			a, err := r.k.Answer(r.Context(), &api.VolumeQuery{Sizes: true})
			r.check(err)
			return *a.Volumes[0].Size
		}
		before := size()
		for i := range 3 {
			r.check(os.Link(filepath.Join(data, "x"), filepath.Join(data, fmt.Sprint(i))))
		}
		r.check(os.Truncate(filepath.Join(data, "x"), 1<<30))
		if after := size(); before == 0 || after >= before+1<<16 {
			t.Errorf("%d bytes, then %d", before, after)
		}
	})
}

func TestWorkLastsAsLongAsItIsOrdered(t *testing.T) {
	bubble(t, func(r *rig) {
		v := row("s/data", moving("n2", "n1", api.VolumeCopy))
		r.order(v)
		r.changed()
		w := &api.VolumeWork{Key: v.Key(), Operation: "op", Seq: 1}
		progress := func() int {
			a, err := r.k.Answer(r.Context(), &api.VolumeQuery{Progress: true})
			r.check(err)
			return len(a.VolumeWork)
		}
		if r.k.Progress(w); progress() != 1 || len(r.k.Report().Work) != 0 {
			t.Error("in progress")
		}
		if r.k.Ended(w); progress() != 0 || !r.changed() {
			t.Error("ended")
		}
		if r.order(v); len(r.k.Report().Work) != 1 {
			t.Error("the same orders again")
		}
		v.Operation.Seq++
		r.order(v)
		if r.k.Ended(w); len(r.k.Report().Work) != 0 {
			t.Error("in the next pass")
		}
	})
}

func TestOnlyAnOperationInProgressCreatesAVolume(t *testing.T) {
	bubble(t, func(r *rig) {
		for _, v := range []*api.Volume{row("s/a"), row("s/b", external), row("s/"+t.TempDir()+"/c/d", folder)} {
			moving("n2", "n1", api.VolumeCheck)(v)
			r.order()
			if _, _, err := r.k.Create(r.Context(), v); err == nil {
				t.Errorf("%s was created without orders", v.Id)
			}
			if _, err := r.k.Folder(r.Context(), v, 1); !errors.Is(err, volume.ErrAbsent) {
				t.Errorf("%s: %v", v.Id, err)
			}
			r.order(v)
			for _, first := range []bool{true, false} {
				made, created, err := r.k.Create(r.Context(), v)
				if _, absent := os.Stat(made); err != nil || absent != nil || created != first {
					t.Errorf("%s: %q, %v, %v", v.Id, made, created, err)
				}
			}
		}
	})
}

func TestAFolderThatCannotBeCopiedIsRefused(t *testing.T) {
	bubble(t, func(r *rig) {
		r.create(task.Volume{ID: "s/nfs", Opaque: "it has options"})
		r.create(task.Volume{ID: "s/unowned", Unowned: true})
		r.create(task.Volume{ID: "s/wiped"})
		for want, v := range map[string]*api.Volume{
			"it has options": row("s/nfs"), "no cluster owns": row("s/unowned"),
			"not on this": row("s/wiped", otherMark),
		} {
			if _, err := r.k.Folder(r.Context(), v, 0); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v", v.Id, err)
			}
		}
	})
}

// A backup or a move fails if it gets no folder, and has often made the disk busy itself.
func TestAFolderOnABusyDiskIsAwaited(t *testing.T) {
	bubble(t, func(r *rig) {
		release, err := r.k.Occupy(r.Context(), r.create(task.Volume{ID: "s/db"}))
		r.check(err)
		time.AfterFunc(30*time.Second, release)
		_, err = r.k.Folder(r.Context(), row("s/db"), 0)
		r.check(err)
	})
}
