package cluster

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"orch/cmd/internal/testhosts"
	"orch/internal/wake"
)

// bareNetwork is the network of the containers that Docker starts alone.
const bareNetwork = "orch-bench"

// bare measures twelve parallel `docker run -d`, four per host: on Docker's default
// bridge, and on a network of their own.
func bare(ctx context.Context, w *world, rounds int, t *table) error {
	if err := w.onAll(ctx, "network", "create", bareNetwork); err != nil {
		return err
	}
	for range rounds {
		for network, name := range map[string]string{"bridge": "bare", bareNetwork: "bare, own network"} {
			took, err := runBare(ctx, w, network)
			if err != nil {
				return err
			}
			t.add(name, create, took)
			if took, err = replaceBare(ctx, w, network); err != nil {
				return err
			}
			t.add(name, crash, took)
			if took, err = updateBare(ctx, w, network); err != nil {
				return err
			}
			t.add(name, update, took)
			if err := removeAll(ctx, w); err != nil {
				return err
			}
		}
	}
	return w.onAll(ctx, "network", "rm", bareNetwork)
}

func runBare(ctx context.Context, w *world, network string) (time.Duration, error) {
	started := time.Now()
	var all errgroup.Group
	for i := range twelve {
		all.Go(func() error {
			_, err := w.Hosts[i%len(w.Hosts)].RunDocker(ctx, "run", "-d", "--network", network, image1)
			return err
		})
	}
	err := all.Wait()
	return time.Since(started), err
}

// replaceBare kills a container and starts another one by Docker's API: the least that a replacement takes.
func replaceBare(ctx context.Context, w *world, network string) (time.Duration, error) {
	all, err := w.running(ctx, w.Hosts)
	if len(all) == 0 {
		return 0, cmp.Or(err, errors.New("no container runs"))
	}
	started := time.Now()
	err = w.ask(ctx, all[0].on, http.MethodPost, "/containers/"+all[0].ID+"/kill", nil, nil)
	if err == nil {
		err = startBare(ctx, w, all[0].on, network, image1)
	}
	return time.Since(started), err
}

func startBare(ctx context.Context, w *world, h *testhosts.Host, network, image string) error {
	var next container
	config := map[string]any{"Image": image, "HostConfig": map[string]string{"NetworkMode": network}}
	if err := w.ask(ctx, h, http.MethodPost, "/containers/create", config, &next); err != nil {
		return err
	}
	return w.ask(ctx, h, http.MethodPost, "/containers/"+next.ID+"/start", nil, nil)
}

// updateBare replaces all containers by Docker's API, two at a time: the least that a rolling update takes. The old
// ones stop after the monitor's 0.1 s, while the next batch starts.
func updateBare(ctx context.Context, w *world, network string) (time.Duration, error) {
	all, err := w.running(ctx, w.Hosts)
	if err != nil {
		return 0, err
	}
	started := time.Now()
	var stops errgroup.Group
	for i := 0; i < len(all)/2 && err == nil; i++ {
		batch := []container{all[i], all[i+len(all)/2]} // on different hosts
		var starts errgroup.Group
		for _, old := range batch {
			starts.Go(func() error { return startBare(ctx, w, old.on, network, image2) })
		}
		err = starts.Wait()
		wake.Sleep(ctx, 100*time.Millisecond)
		for _, old := range batch {
			path := "/containers/" + old.ID + "/stop"
			stops.Go(func() error { return w.ask(ctx, old.on, http.MethodPost, path, nil, nil) })
		}
	}
	err = errors.Join(err, stops.Wait())
	return time.Since(started), err
}

// removeAll removes all containers of the benchmark from all hosts.
func removeAll(ctx context.Context, w *world) error {
	all, err := w.running(ctx, w.Hosts)
	if err != nil {
		return err
	}
	by := map[*testhosts.Host][]string{}
	for _, c := range all {
		by[c.on] = append(by[c.on], c.ID)
	}
	var removing errgroup.Group
	for h, ids := range by {
		removing.Go(func() error {
			_, err := h.RunDocker(ctx, strings.Fields("rm -f "+strings.Join(ids, " "))...)
			return err
		})
	}
	return removing.Wait()
}
