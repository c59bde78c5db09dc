package cluster

import (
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

// bareStarter is the starter that only calls Docker's API, with the fewest calls that have the same result.
type bareStarter struct{ *world }

// createNetwork creates the containers' network on all hosts at once.
func (s bareStarter) createNetwork(ctx context.Context) error {
	var all errgroup.Group
	for _, h := range s.Hosts {
		network := map[string]string{"Name": bareNetwork}
		all.Go(func() error { return s.ask(ctx, h, http.MethodPost, "/networks/create", network, nil) })
	}
	return all.Wait()
}

// create starts all containers at once, four on each host.
func (s bareStarter) create(ctx context.Context) error {
	var all errgroup.Group
	for i := range twelve {
		all.Go(func() error { return startBare(ctx, s.world, s.Hosts[i%len(s.Hosts)], bareNetwork, image1) })
	}
	return all.Wait()
}

// update replaces all containers, two at a time. The old ones stop after the monitor's 0.1 s, while the next batch
// starts.
func (s bareStarter) update(ctx context.Context) error {
	all, err := s.running(ctx, s.Hosts)
	if err != nil {
		return err
	}
	var stops errgroup.Group
	for i := 0; i < len(all)/2 && err == nil; i++ {
		batch := []container{all[i], all[i+len(all)/2]} // on different hosts
		var starts errgroup.Group
		for _, old := range batch {
			starts.Go(func() error { return startBare(ctx, s.world, old.on, bareNetwork, image2) })
		}
		err = starts.Wait()
		wake.Sleep(ctx, 100*time.Millisecond)
		for _, old := range batch {
			path := "/containers/" + old.ID + "/stop"
			stops.Go(func() error { return s.ask(ctx, old.on, http.MethodPost, path, nil, nil) })
		}
	}
	return errors.Join(err, stops.Wait())
}

func (s bareStarter) replace(ctx context.Context, victim container) error {
	if err := s.kill(ctx, victim); err != nil {
		return err
	}
	return startBare(ctx, s.world, victim.on, bareNetwork, victim.Image)
}

func (s bareStarter) remove(ctx context.Context) error {
	if err := removeAll(ctx, s.world); err != nil {
		return err
	}
	// Ended containers would make Docker's lists longer in each round.
	if err := s.onAll(ctx, "container", "prune", "--force"); err != nil {
		return err
	}
	return s.onAll(ctx, "network", "rm", bareNetwork)
}

func startBare(ctx context.Context, w *world, h *testhosts.Host, network, image string) error {
	var next container
	config := map[string]any{"Image": image, "HostConfig": map[string]string{"NetworkMode": network}}
	if err := w.ask(ctx, h, http.MethodPost, "/containers/create", config, &next); err != nil {
		return err
	}
	return w.ask(ctx, h, http.MethodPost, "/containers/"+next.ID+"/start", nil, nil)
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
