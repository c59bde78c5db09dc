package backup

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/volume"
	"orch/engine/api"
)

// newVolumeSnapshot returns the order for a step of a new volume snapshot, and its row, which the node doesn't have
// yet.
func (h *host) newVolumeSnapshot(step string) (*api.BackupOrder, *api.Volume) {
	o := h.newOrder(&api.BackupSpec{})
	row := &api.Volume{
		Id: h.row.Id, Number: uint64(h.runs + 1), Generation: uint64(h.runs), Kind: h.row.Kind, Runtime: h.row.Runtime,
		NodeId: "n1", Trash: &api.VolumeTrash{Snapshot: &api.ReleaseSnapshot{Run: o.Run.Id}},
	}
	o.Repository, o.Run.Kind, o.Run.Step, o.Run.IntoKey = nil, api.RunSnapshot, step, row.Key()
	return o, row
}

func (h *host) keep(row *api.Volume) {
	h.node.cfg.Keeper.Follow(&api.VolumeOrders{Volumes: []*api.Volume{h.row, proto.CloneOf(row)}})
}

// holds checks the volume snapshot that some work has reported.
func (h *host) holds(row *api.Volume, w *api.BackupWork, want string) {
	h.Helper()
	folder, err := h.node.cfg.Keeper.Folder(h.Context(), row, row.Generation)
	h.check(err)
	got, err := os.ReadFile(filepath.Join(folder, "file"))
	h.check(err)
	info, err := os.Stat(folder)
	h.check(err)
	mark, _, err := volume.Mark(folder)
	h.check(err)
	if string(got) != want || info.Mode().Perm() != 0o710 || w.Mark != mark || w.TakenAt == nil || w.Files == 0 {
		h.Errorf("it has %q, mode %v and mark %s after %v", got, info.Mode(), mark, w)
	}
}

func TestVolumeSnapshotsBecomeGenerations(t *testing.T) {
	t.Parallel()
	h := newHost(t, nil)
	h.check(os.Chmod(h.data, 0o710))
	h.startTask()
	o, row := h.newVolumeSnapshot(api.BackupRunning)
	h.keep(row)
	h.holds(row, h.succeeds(o), "content")

	o, row = h.newVolumeSnapshot(api.BackupLastPass)
	h.keep(row)
	h.fails(o, "is still running")

	o, row = h.newVolumeSnapshot(api.BackupCopy)
	h.keep(row)
	copied := h.succeeds(o)
	h.check(os.WriteFile(filepath.Join(h.data, "file"), []byte("as it stops"), 0o600))
	h.stopTask()
	h.restart()
	h.keep(row)
	h.holds(row, h.succeeds(nextStep(o, copied, api.BackupLastPass)), "as it stops")

	o, row = h.newVolumeSnapshot(api.BackupLastPass)
	o.Run.Spec.MaxPause = durationpb.New(time.Nanosecond)
	h.keep(row)
	h.fails(o, "raise max_pause")
}

func TestOnlyAnIncompleteVolumeSnapshotIsFilled(t *testing.T) {
	t.Parallel()
	h := newHost(t, nil)
	for name, change := range map[string]func(*api.Volume){
		"no row":       func(row *api.Volume) { row.Number += 100 },
		"complete":     func(row *api.Volume) { row.Trash.Snapshot.TakenAt = timestamppb.Now() },
		"another run":  func(row *api.Volume) { row.Trash.Snapshot.Run = "other" },
		"purged":       func(row *api.Volume) { row.Trash.Purge = true },
		"now the data": func(row *api.Volume) { row.Trash = nil },
	} {
		o, row := h.newVolumeSnapshot(api.BackupRunning)
		change(row)
		h.keep(row)
		h.order(o)
		w := h.result(o)
		if found, err := h.runtime.Volumes(t.Context()); w.Error == "" || len(found) != 1 || err != nil {
			t.Errorf("%s: the node has %v, %v after %v", name, found, err, w)
		}
	}
}
