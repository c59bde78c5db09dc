package backup

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/backup/scratch"
	"orch/agent/runtime/process"
	"orch/agent/task"
	"orch/agent/volume"
	"orch/agent/worker"
	"orch/engine/api"
)

// host is an agent with real process tasks, and the volume shop/data. The test is its engine.
type host struct {
	*testing.T
	dir, data string // data is the volume's folder
	runtime   *process.Runtime
	do        stepFunc // if set, it replaces the work of steps
	row       *api.Volume
	tasks     []*api.Assignment
	runs      int

	node *Node
	stop func() // ends the agent
}

func newHost(t *testing.T, do stepFunc) *host {
	h := &host{T: t, dir: t.TempDir(), do: do}
	secrets, err := os.MkdirTemp("/dev/shm", "orch-test-")
	h.check(err)
	t.Cleanup(func() { os.RemoveAll(secrets) })
	h.runtime, err = process.New(process.Config{
		Cluster: filepath.Base(secrets), Dir: filepath.Join(h.dir, "process"), SecretsDir: secrets,
	})
	h.check(err)
	h.check(h.runtime.CreateVolume(t.Context(), task.Volume{ID: "shop/data"}))
	found, err := h.runtime.Volumes(t.Context())
	h.check(err)
	h.data = found[0].Folder
	h.check(os.WriteFile(filepath.Join(h.data, "file"), []byte("content"), 0o600))
	mark, _, err := volume.Mark(h.data)
	h.check(err)
	h.row = &api.Volume{
		Id: "shop/data", Number: 1, Kind: api.VolumeManaged, Runtime: api.RuntimeProcess, NodeId: "n1", Exists: true,
		Mark: mark,
	}
	h.boot()
	t.Cleanup(func() {
		h.stop()
		left, err := h.runtime.List(context.Background())
		h.check(err)
		for _, o := range left {
			h.check(h.runtime.Stop(context.Background(), &task.Task{ID: o.TaskID, Spec: &api.TaskSpec{}}))
			h.check(h.runtime.Remove(context.Background(), o.TaskID))
		}
	})
	return h
}

func (h *host) check(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

// boot starts an agent, and sends it the rows and the tasks.
func (h *host) boot() {
	log := slog.New(slog.NewTextHandler(h.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	var n *Node
	keeper := volume.New(volume.Config{
		NodeID: "n1", Runtimes: []volume.Runtime{h.runtime}, Logger: log,
		BeforePurge: func(ctx context.Context, _ uint64) bool { return n.Await(ctx) },
	})
	w := worker.New(worker.Config{Runtimes: []worker.Runtime{h.runtime}, Volumes: keeper, Logger: log})
	n = New(Config{NodeID: "n1", Dir: filepath.Join(h.dir, "backup"), Keeper: keeper, Worker: w, Logger: log})
	n.cfg.Scratch = scratch.New(scratch.Config{
		Dir: filepath.Join(h.dir, "scratch"), Runtimes: []scratch.Runtime{h.runtime}, Logger: log,
	})
	if h.do != nil {
		n.do = h.do
	}
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	work.Go(func() { keeper.Run(ctx) })
	work.Go(func() { _ = w.Run(ctx) })
	work.Go(func() { n.Run(ctx) })
	h.node, h.stop = n, func() { cancel(); work.Wait() }
	h.change(func(*api.Volume) {})
	w.Assign(&api.Assignments{Full: true, Tasks: h.tasks})
}

func (h *host) restart() {
	h.stop()
	h.boot()
}

func (h *host) change(edit func(*api.Volume)) {
	h.row = proto.CloneOf(h.row)
	edit(h.row)
	h.node.cfg.Keeper.Follow(&api.VolumeOrders{Volumes: []*api.Volume{h.row}})
}

// startTask starts a task of the service db, which writes to the volume. Its commands find the host's folder in $DIR.
func (h *host) startTask() {
	h.runs++
	as := &api.Assignment{
		TaskId: fmt.Sprint("shop/db.1#", h.runs), Stack: "shop", Service: "db", Slot: "shop/db.1", Version: "v1",
		Desired: api.TaskDesired_TASK_DESIRED_RUN, CreatedAt: timestamppb.Now(),
		Volumes: []*api.VolumeSpec{{Name: "data"}},
		Spec: &api.TaskSpec{
			Runtime: api.RuntimeProcess, Command: []string{"sleep", "600"},
			Env:    map[string]string{"DIR": h.dir, "DATA": "$ORCH_MOUNT_DATA"}, // without root, a task must mention it
			Mounts: []*api.Mount{{Type: api.MountVolume, Source: "data", Target: "/data"}},
		},
	}
	h.tasks = []*api.Assignment{as}
	h.node.cfg.Worker.Assign(&api.Assignments{Tasks: h.tasks})
	h.until("the task is ready", func() bool {
		all := h.node.cfg.Worker.Wanted("shop", "db")
		return len(all) == 1 && all[0].Ready
	})
}

func (h *host) stopTask() {
	h.tasks = nil
	h.node.cfg.Worker.Assign(&api.Assignments{Full: true})
	h.until("the task is gone", h.node.cfg.Worker.IsEmpty)
}

// newOrder returns the order for the first step of a new backup.
func (h *host) newOrder(spec *api.BackupSpec) *api.BackupOrder {
	h.runs++
	spec.Service, spec.MaxPause = "db", durationpb.New(time.Minute)
	run := &api.BackupRun{
		Subject: h.row.Id, Id: fmt.Sprint("run", h.runs), Kind: api.RunBackup, Target: "offsite", NodeId: "n1",
		VolumeKey: h.row.Key(), Spec: spec, Step: api.BackupRunning,
	}
	if spec.Consistency == api.ConsistencyStop {
		run.Step = api.BackupCopy
	}
	return &api.BackupOrder{
		Run: run, Repository: &api.BackupRepository{Url: filepath.Join(h.dir, "repository"), Password: "password"},
	}
}

// nextStep returns an order in a later step, after some work.
func nextStep(o *api.BackupOrder, w *api.BackupWork, step string) *api.BackupOrder {
	o = proto.CloneOf(o)
	o.Run.Work, o.Run.Step = w, step
	return o
}

func (h *host) order(all ...*api.BackupOrder) { h.node.Follow(&api.BackupOrders{Orders: all}) }

// result waits until the node reports the result of an order.
func (h *host) result(o *api.BackupOrder) (found *api.BackupWork) {
	h.Helper()
	h.until("step "+o.Run.Step+" is reported", func() bool {
		for _, w := range h.node.Report().GetWork() {
			if w.Run == o.Run.Id && w.Step == o.Run.Step {
				found = w
			}
		}
		return found != nil
	})
	return found
}

func (h *host) succeeds(o *api.BackupOrder) *api.BackupWork {
	h.Helper()
	h.order(o)
	w := h.result(o)
	if w.Error != "" {
		h.Fatalf("step %s: %s", w.Step, w.Error)
	}
	return w
}

func (h *host) fails(o *api.BackupOrder, reasons ...string) {
	h.Helper()
	h.order(o)
	w := h.result(o)
	for _, reason := range reasons {
		if !strings.Contains(w.Error, reason) || w.Snapshot != "" {
			h.Errorf("got %v, want the error %q", w, reason)
		}
	}
}

func (h *host) until(what string, holds func() bool) {
	h.Helper()
	again := time.NewTicker(5 * time.Millisecond)
	defer again.Stop()
	for deadline := time.After(time.Minute); !holds(); {
		select {
		case <-again.C:
		case <-deadline:
			h.Fatalf("waited in vain until %s", what)
		}
	}
}

func isThere(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
