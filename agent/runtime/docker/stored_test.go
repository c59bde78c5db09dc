package docker_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	dockerimage "github.com/docker/docker/api/types/image"
	"github.com/docker/docker/client"

	"orch/agent/image"
	"orch/agent/image/registrytest"
	"orch/agent/runtime/docker"
	"orch/agent/runtime/runtimetest"
	"orch/agent/task"
	"orch/engine/api"
	"orch/engine/api/layerchunk"
	"orch/internal/bytesize"
)

// storedNode is a runtime with a real daemon, in a cluster that stores images.
type storedNode struct {
	*imageCluster
	t       *testing.T
	daemon  *client.Client
	rt      *docker.Runtime
	cluster string
	tasks   int
}

func TestStoredImages(t *testing.T) {
	c, cluster, _, secrets := daemon(t)
	prog, err := os.ReadFile(runtimetest.Build(t))
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]func(*storedNode, []byte){
		"layers that Docker has are skipped":      (*storedNode).skipsLayers,
		"all layers are the fallback":             (*storedNode).fallsBack,
		"a pruned image is loaded again":          (*storedNode).survivesPrune,
		"another engine continues":                (*storedNode).failsOver,
		"a wrong hash is noticed":                 (*storedNode).checksHashes,
		"a rejected image is the version's fault": (*storedNode).reportsRejection,
		"other failures are the host's":           (*storedNode).reportsHostFaults,
		"a load waits for a lost layer":           (*storedNode).awaitsLayer,
		"concurrent loads fetch a layer once":     (*storedNode).loadsOnce,
		"the holder of sidecars runs the image":   (*storedNode).holds,
		"a team can't name another's image":       (*storedNode).keepsTeamsApart,
		"prefetch and supply":                     (*storedNode).prefetchesAndSupplies,
	} {
		t.Run(name, func(t *testing.T) {
			n := &storedNode{imageCluster: newImageCluster(t), t: t, daemon: c, cluster: cluster}
			n.rt, err = docker.New(docker.Config{Cluster: cluster, Node: "n1", SecretsDir: secrets, Engines: n.engines})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() {
				for _, row := range n.rows {
					n.prune(row)
				}
				_ = n.rt.Prune(context.Background(), nil, true)
				n.rt.Close()
			})
			test(n, layerWith("prog", prog))
		})
	}
}

// task returns a task that prints the file /says of an image.
func (n *storedNode) task(row *api.Image) *task.Task {
	n.tasks++
	run := &task.Task{
		ID: fmt.Sprintf("suite/stored.%d#1", n.tasks), Cluster: n.cluster, Stack: "suite", Service: "stored",
		Version: "v1", Networks: []*api.TaskNetwork{{Spec: &api.NetworkSpec{Name: "default"}}},
		Spec: &api.TaskSpec{
			Runtime: "docker", Image: "build:.", Pull: api.PullAlways, Entrypoint: []string{"/prog", "cat=/says"},
			Images: []*api.PlatformImage{
				{Platform: "linux/mips", Id: "sha256:" + strings.Repeat("0", 64)}, {Platform: row.Platform, Id: row.Id},
			},
		},
	}
	n.t.Cleanup(func() { _ = n.rt.Remove(context.Background(), run.ID) })
	return run
}

func (n *storedNode) wantOutput(row *api.Image, want string) {
	n.t.Helper()
	run := n.task(row)
	if got := output(n.t, n.rt, run); got != want {
		n.t.Errorf("the task printed %q, want %q", got, want)
	}
	if err := n.rt.Remove(n.t.Context(), run.ID); err != nil {
		n.t.Fatal(err)
	}
}

func (n *storedNode) wantCopies(layer []byte, want float64) {
	n.t.Helper()
	if got := n.copies(layer); got != want {
		n.t.Errorf("the layer was sent %.2f times, want %.0f", got, want)
	}
}

func (n *storedNode) wantAbsent(row *api.Image) {
	n.t.Helper()
	if found, err := n.rt.HasImage(n.t.Context(), row.Id); found || err != nil {
		n.t.Errorf("Docker has the image: %t, %v", found, err)
	}
}

// prune removes an image without the runtime's knowledge.
func (n *storedNode) prune(row *api.Image) {
	_, _ = n.daemon.ImageRemove(context.Background(), image.Tag(row.Id), dockerimage.RemoveOptions{PruneChildren: true})
}

// An image from a registry that is pruned behind the runtime's cache is pulled again, too.
func TestPrunedImageIsPulledAgain(t *testing.T) {
	n := newNode(t, registrytest.Token)
	n.publish("app", "1", "one")
	n.pull("app:1")
	name := n.Host + "/app:1"
	if _, err := n.docker.ImageRemove(t.Context(), name, dockerimage.RemoveOptions{Force: true}); err != nil {
		t.Fatal(err)
	}
	spec := &api.TaskSpec{Image: name, Pull: api.PullMissing, Entrypoint: []string{"/none"}}
	run := &task.Task{
		ID: "s/pruned.1#1", Stack: "s", Spec: spec,
		Networks: []*api.TaskNetwork{{Spec: &api.NetworkSpec{Name: "default"}}},
	}
	defer n.rt.Prune(context.Background(), nil, true)
	defer n.rt.Remove(context.Background(), run.ID)
	_, startErr := n.rt.Start(t.Context(), run) // the image has no program
	if seen, err := n.rt.Inspect(t.Context(), run.ID); err != nil || seen.Phase == task.Absent {
		t.Errorf("no container was created: %v, %v", startErr, err)
	}
}

func says(text string) []byte { return layerWith("says", []byte(text)) }

func (n *storedNode) skipsLayers(base []byte) {
	one, two := says("one"), says("two")
	first := n.add(nil, base, one)
	if got := n.rt.Facts(n.t.Context()).Platform; got != first.Platform {
		n.t.Errorf("platform %q, want %q", got, first.Platform)
	}
	var progress []string
	err := n.rt.Prepare(n.t.Context(), n.task(first), func(text string) { progress = append(progress, text) })
	size := bytesize.Format(int64(len(base) + len(one)))
	if err != nil || !slices.Contains(progress, "loading build:.: 100% of "+size) {
		n.t.Fatalf("%v after %q", err, progress)
	}
	n.wantOutput(first, "one")
	n.wantOutput(n.add(nil, base, two), "two")
	n.wantOutput(n.add(map[string]any{"Env": []string{"ONLY=settings"}}, base, two), "two")
	n.wantCopies(base, 1)
	n.wantCopies(two, 1)
	// On another parent, a layer is needed again, but only once for an archive.
	n.wantOutput(n.add(nil, base, two, one, two, one), "one")
	n.wantCopies(base, 1)
	n.wantCopies(one, 2)

	n.change(func() { n.down = true })
	n.wantOutput(first, "one")
}

func (n *storedNode) fallsBack(base []byte) {
	first := n.add(nil, base, says("one"))
	n.wantOutput(first, "one")
	n.change(func() { n.fetched = func() { n.prune(first) } })
	n.wantOutput(n.add(nil, base, says("two")), "two")
	n.wantCopies(base, 2)
}

func (n *storedNode) survivesPrune(base []byte) {
	row := n.add(map[string]any{"Healthcheck": map[string]any{"Test": []string{"CMD", "/prog"}}}, base, says("one"))
	n.wantOutput(row, "one")
	n.prune(row)
	run := n.task(row)
	if err := n.rt.Prepare(n.t.Context(), run, nil); err != nil {
		n.t.Fatal(err)
	}
	n.wantCopies(base, 2)
	n.prune(row)
	if seen, err := n.rt.Start(n.t.Context(), run); err != nil || seen.Health == nil {
		n.t.Errorf("started with the health check %v: %v", seen.Health, err)
	}
	n.wantCopies(base, 3)
}

func (n *storedNode) failsOver(base []byte) {
	n.wantOutput(n.add(nil, base, says("")), "")
	faults := map[string]chunkFault{
		"flipped bit": func(_ context.Context, data []byte) ([]byte, error) {
			frame := layerchunk.Encode(nil, data)
			frame[len(frame)/2] ^= 1
			return frame, nil
		},
		"short chunk": func(_ context.Context, data []byte) ([]byte, error) {
			return layerchunk.Encode(nil, data[1:]), nil
		},
		"data loss": func(context.Context, []byte) ([]byte, error) {
			return nil, connect.NewError(connect.CodeDataLoss, errors.New("damaged"))
		},
		"crash": func(context.Context, []byte) ([]byte, error) { panic(http.ErrAbortHandler) },
	}
	for name, fault := range faults {
		layer := says(name)
		n.setFault(fault)
		n.wantOutput(n.add(nil, base, layer), name)
		// The crash may take the first chunk along.
		if got := n.copies(layer); got != 1 && name != "crash" {
			n.t.Errorf("%s: the layer was sent %.2f times", name, got)
		}
	}
	n.rt.SetLoadTimeouts(2*time.Second, 0)
	n.setFault(func(ctx context.Context, _ []byte) ([]byte, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	})
	n.wantOutput(n.add(nil, base, says("stall")), "stall")
}

func (n *storedNode) checksHashes(base []byte) {
	n.setFault(func(_ context.Context, data []byte) ([]byte, error) {
		return layerchunk.Encode(nil, make([]byte, len(data))), nil
	})
	n.wantOutput(n.add(nil, base, says("one")), "one")

	row := n.add(nil, base, says("two"))
	n.change(func() { n.layers[row.Layers[1].DiffId] = says("odd") })
	err := n.rt.Prepare(n.t.Context(), n.task(row), nil)
	if !task.IsHostFault(err) || !strings.Contains(err.Error(), "doesn't match its hash") {
		n.t.Errorf("with a wrong layer on all engines: %v", err)
	}
	n.wantAbsent(row)
}

func (n *storedNode) reportsRejection(base []byte) {
	row := n.add(nil, base, bytes.Repeat([]byte("not a tar archive "), 100))
	err := n.rt.Prepare(n.t.Context(), n.task(row), nil)
	if err == nil || task.IsHostFault(err) || !strings.Contains(err.Error(), "invalid tar header") {
		n.t.Errorf("got %v", err)
	}
	n.wantAbsent(row)
}

func (n *storedNode) reportsHostFaults(base []byte) {
	n.rt.SetLoadTimeouts(0, time.Nanosecond)
	row := n.add(nil, base, says("one"))
	run := n.task(row)
	for _, step := range []struct {
		change func()
		want   string
	}{
		{func() { delete(n.layers, row.Layers[1].DiffId) }, "no engine can provide layer"},
		{func() { row.Config = append(row.Config, ' ') }, "doesn't match the image's id"},
		{func() { n.down = true }, "no engine can describe it"},
		{func() { run.Spec.Images = run.Spec.Images[:1] }, "was built for linux/mips, and this node runs linux/"},
	} {
		n.change(step.change)
		err := n.rt.Prepare(n.t.Context(), run, nil)
		if !task.IsHostFault(err) || !strings.Contains(err.Error(), step.want) {
			n.t.Errorf("got %v, want a fault of the host with %q", err, step.want)
		}
		n.wantAbsent(row)
	}
}

func (n *storedNode) awaitsLayer(base []byte) {
	top := says("one")
	row := n.add(nil, base, top)
	n.change(func() { delete(n.layers, row.Layers[1].DiffId) })
	err := n.rt.Prepare(n.t.Context(), n.task(row), func(text string) {
		if strings.Contains(text, "waiting, as no engine can provide layer") {
			n.change(func() { n.layers[row.Layers[1].DiffId] = top })
		}
	})
	if err != nil {
		n.t.Fatal(err)
	}
	n.wantCopies(base, 1)
}

func (n *storedNode) loadsOnce(base []byte) {
	one, two := says("one"), says("two")
	first, second := n.add(nil, base, one), n.add(nil, base, two)
	var loads sync.WaitGroup
	for _, run := range []*task.Task{n.task(first), n.task(first), n.task(second)} {
		loads.Go(func() {
			if err := n.rt.Prepare(n.t.Context(), run, nil); err != nil {
				n.t.Error(err)
			}
		})
	}
	loads.Wait()
	for _, layer := range [][]byte{base, one, two} {
		n.wantCopies(layer, 1)
	}
}

func (n *storedNode) holds(base []byte) {
	run := n.task(n.add(nil, base))
	run.Spec.Sidecars = []*api.Sidecar{{Name: "side"}}
	run.Spec = task.Holder(run.Spec).Task
	if err := n.rt.Prepare(n.t.Context(), run, nil); err != nil {
		n.t.Fatal(err)
	}
	if seen, err := n.rt.Start(n.t.Context(), run); err != nil || seen.Phase != task.Running {
		n.t.Errorf("phase %v: %v", seen.Phase, err)
	}
	if err := n.rt.Stop(n.t.Context(), run); err != nil {
		n.t.Error(err)
	}
}

// logLines receives each line of a log.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func (n *storedNode) prefetchesAndSupplies(base []byte) {
	n.wantOutput(n.add(nil, base, says("one")), "one") // so that the next load leaves out a layer
	top := says("two")
	row := n.add(nil, base, top)
	log, fetching := make(logLines, 8), make(chan struct{})
	n.change(func() { n.fetched = sync.OnceFunc(func() { close(fetching) }) })
	b := image.NewBackground(image.BackgroundConfig{
		Engines: n.engines, Runtime: n.rt, Dir: n.t.TempDir(), Logger: slog.New(slog.NewTextHandler(log, nil)),
	})
	ctx, cancel := context.WithCancel(n.t.Context())
	var work sync.WaitGroup
	defer work.Wait()
	defer cancel()
	work.Go(func() { b.Run(ctx) })

	if err := b.Supply(ctx, &api.SupplyQuery{Image: row}); err == nil {
		n.t.Error("the node offers an image that it lacks")
	}
	if err := b.Prefetch(&api.PrefetchQuery{Images: []*api.ImageRef{{Stack: row.Stack, Id: row.Id}}}); err != nil {
		n.t.Fatal(err)
	}
	select {
	case <-fetching:
	case line := <-log:
		n.t.Fatal(line)
	}
	n.wantOutput(row, "two")
	n.wantCopies(top, 1)

	wanted := []string{row.Layers[0].DiffId, row.Layers[1].DiffId}
	q := &api.SupplyQuery{Image: row, DiffIds: wanted, Engine: n.engines.Addresses()[0]}
	if err := b.Supply(ctx, q); err != nil {
		n.t.Fatal(err)
	}
	if line := <-log; !strings.Contains(line, "supplied the layers") {
		n.t.Fatal(line)
	}
	if !bytes.Equal(<-n.supplied, base) || !bytes.Equal(<-n.supplied, top) {
		n.t.Error("the supplied layers differ from those that were loaded")
	}
}
