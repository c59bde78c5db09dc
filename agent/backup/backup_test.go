package backup

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/internal/restic"
	"orch/internal/restic/restictest"
)

func sh(script string) []string { return []string{"sh", "-c", script} }

func write(text string) string { return "printf " + text + ` >"$ORCH_MOUNT_DATA/file"` }

// hooked returns a backup whose commands record their calls, and then run a script.
func hooked(consistency, before, after string) *api.BackupSpec {
	return &api.BackupSpec{
		Consistency: consistency,
		Before:      sh(`printf 'before ' >>"$DIR/calls"; ` + before),
		After:       sh(`printf 'after ' >>"$DIR/calls"; ` + after),
	}
}

func (h *host) calls() string {
	b, _ := os.ReadFile(filepath.Join(h.dir, "calls"))
	return strings.TrimSpace(string(b))
}

// called waits for the calls since the last time, and until none is due any more.
func (h *host) called(want string) {
	h.Helper()
	h.until("no command is due", func() bool { return len(h.node.allDue()) == 0 })
	if got := h.calls(); got != want {
		h.Errorf("the commands were %q, want %q", got, want)
	}
	h.check(os.RemoveAll(filepath.Join(h.dir, "calls")))
}

func (h *host) has(o *api.BackupOrder, w *api.BackupWork, file, want string) {
	h.Helper()
	var got strings.Builder
	h.check(h.node.repositoryOf(o).Dump(h.Context(), w.Snapshot, file, &got))
	if got.String() != want {
		h.Errorf("%s is %q, want %q", file, &got, want)
	}
}

func TestBackupsHaveTheDataFromBetweenTheirCommands(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	h := newHost(t, nil)
	h.check(os.Chmod(h.data, 0o750))
	h.startTask()
	var ids []string
	var o *api.BackupOrder
	for _, consistency := range []string{api.ConsistencyPause, api.ConsistencyLive, api.ConsistencyDump} {
		o = h.newOrder(hooked(consistency, write(consistency), write("later")))
		file := "file"
		if consistency == api.ConsistencyDump {
			o.Run.Spec.Dump, file = sh(`cat "$ORCH_MOUNT_DATA/file"`), restic.DumpName
		}
		w := h.succeeds(o)
		h.called("before after")
		h.has(o, w, file, consistency)
		if w.Size != uint64(len(consistency)) || w.Files != 1 || w.Added == 0 || w.TakenAt == nil ||
			w.Root.GetMode() != 0o750 || (w.Paused != nil) != (consistency == api.ConsistencyPause) {
			t.Errorf("%s: %v", consistency, w)
		}
		ids = append(ids, w.Snapshot)
	}

	o = h.newOrder(&api.BackupSpec{})
	o.Run.Kind, o.Run.Forget = api.RunForget, ids[:1]
	h.succeeds(o)
	o = h.newOrder(&api.BackupSpec{Consistency: api.ConsistencyLive})
	o.Run.Backup = &api.Backup{Id: ids[0], Target: o.Run.Target}
	if w := h.succeeds(o); len(w.Remaining) != 3 || slices.Contains(w.Remaining, ids[0]) {
		t.Errorf("after the loss of %s, the repository is said to have %q", ids[0], w.Remaining)
	}
}

func TestARepositoryIsOnlyDeletedWithEarlierDisposableSnapshots(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	h := newHost(t, nil)
	h.check(os.Mkdir(filepath.Join(h.dir, restic.ProbePath), 0o700))
	url := filepath.Join(h.dir, "volumes/pr-1/data")
	backUp := func(isDisposable bool) *api.BackupWork {
		o := h.newOrder(&api.BackupSpec{Consistency: api.ConsistencyLive})
		o.Repository.Url, o.Run.Disposable = url, isDisposable
		return h.succeeds(o)
	}
	leaves := func(want int, at *timestamppb.Timestamp, forget ...string) {
		t.Helper()
		o := h.newOrder(&api.BackupSpec{})
		o.Run.Kind, o.Run.DeletesRepository, o.Run.CreatedAt, o.Run.Forget = api.RunForget, true, at, forget
		o.Repository.Url = url
		remaining := h.succeeds(o).Remaining
		if _, err := os.Stat(o.Repository.Url); len(remaining) != want || (err == nil) != (want > 0) {
			t.Errorf("%q remain, want %d; the repository: %v", remaining, want, err)
		}
	}
	permanent := backUp(false)
	backUp(true)
	leaves(2, timestamppb.Now())
	leaves(1, &timestamppb.Timestamp{}, permanent.Snapshot)
	leaves(0, timestamppb.Now())
}

func TestABackupThatStopsItsTaskSurvivesARestartAtEachStep(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	h := newHost(t, nil)
	h.startTask()
	o := h.newOrder(hooked(api.ConsistencyStop, write("flushed"), write("later")))
	h.succeeds(o)
	h.restart()
	o = nextStep(o, h.succeeds(o), api.BackupStop)
	h.restart()
	h.order(o)
	h.stopTask()
	o = nextStep(o, o.Run.Work, api.BackupLastPass)
	h.succeeds(o)
	h.restart()
	last := h.succeeds(o)
	o = nextStep(o, last, api.BackupUpload)
	h.order(o)
	h.until("it waits", func() bool {
		p := h.node.Progress()
		return len(p) == 1 && p[0].Doing == "waiting for a task of db"
	})
	h.restart()
	h.order(o)
	h.startTask()
	w := h.succeeds(o)
	h.called("before after")
	h.has(o, w, "file", "flushed")
	if !w.TakenAt.AsTime().Equal(last.TakenAt.AsTime()) {
		t.Errorf("it was taken at %v, not %v", last.TakenAt, w.TakenAt)
	}

	o = h.newOrder(hooked(api.ConsistencyStop, "", ""))
	copied := h.succeeds(o)
	h.fails(nextStep(o, copied, api.BackupLastPass), "is still running")
	h.called("before after")
	h.fails(nextStep(o, last, api.BackupUpload), "incomplete")
}

func TestFailuresLeaveNoResticSnapshot(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	h := newHost(t, nil)
	dump := func(script, after string) *api.BackupOrder {
		spec := hooked(api.ConsistencyDump, "", after)
		spec.Dump = sh(script)
		return h.newOrder(spec)
	}
	h.fails(dump("echo all", ""), "needs a running task of shop/db")
	good := h.newOrder(hooked(api.ConsistencyLive, "", ""))
	h.succeeds(good)
	h.called("")

	h.startTask()
	for _, c := range []struct {
		order   *api.BackupOrder
		reasons []string
	}{
		{dump("printf %0300000d 0; echo lost the server >&2; exit 3", ""), []string{"code 3", "lost the server"}},
		{dump("true", ""), []string{"empty"}},
		{dump("echo all", "echo still locked; exit 4"), []string{"`after` exited with code 4", "still locked"}},
		{h.newOrder(hooked(api.ConsistencyPause, "exit 5", "exit 6")), []string{"code 5", "code 6"}},
		{h.newOrder(hooked(api.ConsistencyStop, "exit 5", "")), []string{"`before` exited with code 5"}},
		{h.newOrder(hooked(api.ConsistencyPause, "", "exit 6")), []string{"`after` exited with code 6"}},
	} {
		h.fails(c.order, c.reasons...)
		h.called("before after")
	}

	o := dump(`echo half; printf 'dump ' >>"$DIR/calls"; while [ ! -e "$DIR/go" ]; do sleep 0.02; done`, "")
	h.order(o)
	h.until("the dump runs", func() bool { return h.calls() == "before dump" })
	h.stopTask()
	h.check(os.WriteFile(filepath.Join(h.dir, "go"), nil, 0o600))
	h.fails(o, "the dump", "`after` could not run")
	h.startTask()
	h.called("before dump after")

	if all, err := h.node.repositoryOf(good).Snapshots(t.Context()); len(all) != 1 || err != nil {
		t.Errorf("the repository has %v, %v", all, err)
	}
}

func TestOnlyTheRunsOwnDataIsBackedUp(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	h := newHost(t, nil)
	refused := func(reason string) {
		t.Helper()
		all := []string{api.ConsistencyPause, api.ConsistencyStop, api.ConsistencyLive, api.ConsistencyDump}
		for _, c := range all {
			h.fails(h.newOrder(&api.BackupSpec{Consistency: c}), reason)
		}
	}
	h.change(func(v *api.Volume) { v.Generation = 1 })
	refused("was replaced")
	h.change(func(v *api.Volume) { v.Generation, v.NodeId = 0, "n2" })
	refused("no longer on this node")
	h.change(func(v *api.Volume) { v.NodeId = "n1" })
	h.check(os.Rename(h.data, filepath.Join(h.dir, "moved")))
	refused("not on this node")
	h.check(os.Mkdir(h.data, 0o700))
	refused("not on this node")
}

func TestAfterRunsWhateverInterruptsABackup(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	h := newHost(t, nil)
	h.startTask()
	hang := func() *api.BackupOrder {
		o := h.newOrder(hooked(api.ConsistencyPause, "exec sleep 600", ""))
		h.order(o)
		h.until("`before` runs", func() bool { return h.calls() == "before" })
		return o
	}
	hang()
	h.order()
	h.called("before after")

	hang()
	h.restart()
	h.called("before after")

	// An agent that is killed leaves the files as they are now, and runs nothing.
	kill := func() {
		d := h.node.allDue()[0]
		h.stop()
		h.check(h.node.saveDue(d))
		h.check(os.Remove(filepath.Join(h.dir, "calls")))
		h.boot()
	}
	hang()
	if kill(); h.node.Report() == nil {
		t.Error("the agent doesn't ask for orders")
	}
	h.order()
	h.called("after")

	o := hang()
	kill()
	h.order(o)
	h.until("the backup has started over", func() bool { return h.calls() == "after before" })
	h.order()
	h.called("after before after")
}
