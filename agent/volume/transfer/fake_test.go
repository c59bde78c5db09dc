package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"orch/agent/task"
	"orch/agent/volume"
	"orch/agent/volume/copier"
	"orch/engine/api"
	"orch/internal/child"
)

func TestMain(m *testing.M) {
	child.Dispatch(child.Table{child.Transfer: Main})
	os.Exit(m.Run())
}

// host is a node with a fake keeper. Only the target has folders at their own paths.
type host struct {
	t     *testing.T
	id    string
	root  string
	run   runner
	dial  func(context.Context) (net.Conn, error)
	node  *Node
	stop  func()
	ended chan *api.VolumeWork

	mu       sync.Mutex
	orders   *api.VolumeOrders
	replaced chan struct{}
	progress *api.VolumeWork
	running  []*task.Task
}

// newHosts returns two nodes that are connected by pipes. They don't run yet.
func newHosts(t *testing.T, run runner) (source, target *host) {
	newHost := func(id string) *host {
		return &host{
			t: t, id: id, root: t.TempDir(), run: run, replaced: make(chan struct{}),
			ended: make(chan *api.VolumeWork, 100),
		}
	}
	source, target = newHost("source"), newHost("target")
	target.dial = func(context.Context) (net.Conn, error) { return source.accept("target"), nil }
	return source, target
}

// accept returns a connection of a peer to the host.
func (h *host) accept(peer string) net.Conn {
	there, here := net.Pipe()
	done := make(chan struct{})
	h.t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		defer here.Close()
		h.node.Serve(h.t.Context(), peer, here)
	}()
	return there
}

func (h *host) start() {
	h.node = New(Config{
		NodeID: h.id, Dir: filepath.Join(h.root, "transfer"), Keeper: h, Logger: slog.New(slog.DiscardHandler),
		Dial: func(ctx context.Context, _ string) (net.Conn, error) { return h.dial(ctx) },
		Running: func() []*task.Task {
			h.mu.Lock()
			defer h.mu.Unlock()
			return h.running
		},
	})
	h.node.run = h.run
	ctx, cancel := context.WithCancel(h.t.Context())
	var work sync.WaitGroup
	work.Go(func() { h.node.Run(ctx) })
	h.stop = func() {
		cancel()
		work.Wait()
	}
	h.t.Cleanup(h.stop)
}

// order gives the host new orders, and waits until they are in effect. It starts the host if necessary.
func (h *host) order(rows ...*api.Volume) {
	h.mu.Lock()
	index := h.orders.GetIndex() + 1
	h.orders = &api.VolumeOrders{Index: index, Volumes: rows}
	close(h.replaced)
	h.replaced = make(chan struct{})
	h.mu.Unlock()
	if h.node == nil {
		h.start()
	}
	h.node.Await(h.t.Context(), index)
}

func (h *host) setRunning(tasks ...*task.Task) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.running = tasks
}

func (h *host) path(v *api.Volume, generation uint64) string {
	switch {
	case v.Kind == api.VolumeManaged:
		return filepath.Join(h.root, fmt.Sprint(v.Name(), ".", generation))
	case v.Kind == api.VolumeFolder && h.id != "source":
		return v.Name()
	}
	return filepath.Join(h.root, v.Name())
}

func (h *host) Orders() (*api.VolumeOrders, <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.orders, h.replaced
}

func (h *host) Folder(_ context.Context, v *api.Volume, generation uint64) (string, error) {
	if !exists(h.path(v, generation)) {
		return "", volume.ErrAbsent
	}
	return h.path(v, generation), nil
}

// Create also does its work if it is cancelled, as Docker does with a request that it has received.
func (h *host) Create(ctx context.Context, v *api.Volume) (string, bool, error) {
	dir := h.path(v, v.Operation.Generation)
	created := !exists(dir)
	return dir, created, cmp.Or(os.MkdirAll(dir, 0o755), ctx.Err())
}

func (h *host) RemoveExternal(_ context.Context, v *api.Volume) error { return os.Remove(h.path(v, 0)) }

func (h *host) Ended(w *api.VolumeWork) { h.ended <- w }

func (h *host) Progress(w *api.VolumeWork) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.progress = w
}

// waits checks that no work has ended, and that the progress names a reason.
func (h *host) waits(reason string) {
	h.t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.ended) > 0 {
		h.t.Fatalf("the work has ended: %v", <-h.ended)
	}
	if !strings.Contains(h.progress.GetError(), reason) {
		h.t.Fatalf("the progress is %v, want the reason %q", h.progress, reason)
	}
}

func (h *host) succeeds() *api.VolumeWork {
	h.t.Helper()
	w := <-h.ended
	if w.Error != "" {
		h.t.Fatal(w.Error)
	}
	return w
}

func (h *host) fails(reason string) {
	h.t.Helper()
	if w := <-h.ended; w.Error == "" || !strings.Contains(w.Error, reason) {
		h.t.Fatalf("the work is %v, want the error %q", w, reason)
	}
}

// moving returns a row that is at a step of a move from the source to the target.
func moving(kind, name, step string, seq uint64) *api.Volume {
	v := &api.Volume{
		Id: api.VolumeID("shop", name), Number: 1, Kind: kind, NodeId: "source", NodeName: "n1", Exists: true,
		Operation: &api.VolumeOperation{
			Id: "op", Kind: api.OperationMove, Source: "source", Target: "target", Step: step, Seq: seq,
		},
	}
	if kind == api.VolumeManaged {
		v.Operation.Generation = 1
	}
	return v
}

func data(step string, seq uint64) *api.Volume { return moving(api.VolumeManaged, "data", step, seq) }

func mounting(kind, source string) *task.Task {
	return &task.Task{
		ID: "shop/db.1#1", Stack: "shop", Spec: &api.TaskSpec{Mounts: []*api.Mount{{Type: kind, Source: source}}},
	}
}

// except returns a runner that replaces the jobs of one kind.
func except(kind string, do func(context.Context, func(copier.Stats)) error) runner {
	return func(ctx context.Context, j job, s io.ReadWriteCloser, progress func(copier.Stats)) (copier.Stats, error) {
		if j.Kind == kind {
			return copier.Stats{}, do(ctx, progress)
		}
		return runHere(ctx, j, s, progress)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

func write(t *testing.T, dir, name, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
	must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
}

func has(t *testing.T, dir, name, text string) {
	t.Helper()
	if b, err := os.ReadFile(filepath.Join(dir, name)); err != nil || string(b) != text {
		t.Fatalf("%s has %.40q (%v), want %.40q", name, b, err, text)
	}
}
