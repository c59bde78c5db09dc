package cluster

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"orch/cmd/internal/hosts"
)

// bare measures twelve parallel `docker run -d`, four per host: on Docker's default
// bridge, and on a network of their own.
func bare(ctx context.Context, w *world, rounds int, t *table) error {
	for _, h := range w.Hosts {
		if _, err := docker(ctx, h, "network", "create", "orch-bench"); err != nil {
			return err
		}
	}
	for range rounds {
		for network, name := range map[string]string{"bridge": "bare", "orch-bench": "bare, own network"} {
			took, err := runBare(ctx, w, network)
			if err != nil {
				return err
			}
			t.add(name, create, took)
			if took, err = replaceBare(ctx, w, network); err != nil {
				return err
			}
			t.add(name, crash, took)
			if err := removeAll(ctx, w); err != nil {
				return err
			}
		}
	}
	for _, h := range w.Hosts {
		if _, err := docker(ctx, h, "network", "rm", "orch-bench"); err != nil {
			return err
		}
	}
	return nil
}

func runBare(ctx context.Context, w *world, network string) (time.Duration, error) {
	started := time.Now()
	var all errgroup.Group
	for i := range twelve {
		all.Go(func() error {
			_, err := docker(ctx, w.Hosts[i%len(w.Hosts)], "run", "-d", "--network", network, image1)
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
	var next container
	post := func(path string, body, answer any) {
		if err == nil {
			err = w.ask(ctx, all[0].on, http.MethodPost, "/containers/"+path, body, answer)
		}
	}
	started := time.Now()
	post(all[0].ID+"/kill", nil, nil)
	post("create", map[string]any{"Image": image1, "HostConfig": map[string]string{"NetworkMode": network}}, &next)
	post(next.ID+"/start", nil, nil)
	return time.Since(started), err
}

// removeAll removes all containers of the benchmark from all hosts.
func removeAll(ctx context.Context, w *world) error {
	all, err := w.running(ctx, w.Hosts)
	if err != nil {
		return err
	}
	by := map[*hosts.Host][]string{}
	for _, c := range all {
		by[c.on] = append(by[c.on], c.ID)
	}
	var removing errgroup.Group
	for h, ids := range by {
		removing.Go(func() error {
			_, err := docker(ctx, h, strings.Fields("rm -f "+strings.Join(ids, " "))...)
			return err
		})
	}
	return removing.Wait()
}
