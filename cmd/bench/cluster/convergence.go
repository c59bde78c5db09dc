package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

const convergencePort = 9090

// Convergence replaces the only task of a service several times, on three hosts. For
// each new task it returns the time from its first successful health check until all
// hosts have sent it a request. Requests are held while no task is ready, so the
// first response on a host shows when that host knew the task. If names isn't 0, another service has so many host
// names, and the requests are for a route.
func Convergence(ctx context.Context, binary string, times, names int) (took []time.Duration, err error) {
	err = inCluster(ctx, binary, func(o *orch) (err error) {
		took, err = o.convergence(ctx, times, names)
		return errors.Join(err, o.end(ctx))
	})
	return took, err
}

func (o *orch) convergence(ctx context.Context, times, names int) ([]time.Duration, error) {
	playbook := filepath.Join(o.Dir, "front.star")
	text := fmt.Sprintf(`names = %d
web = service(
    "web", image = %q, ports = [port(8888, publish = %d)], env = {"ROUND": param("round", default = "0")},
    health = health.http("/health", port = 8888, interval = "100ms"), stop_grace = "1s",
    update = rollout(order = "stop-first", monitor = "0s"),
    routes = [route("web.test", port = 8888, tls = "off")] if names else [],
)
others = [service(
    "others", image = %[2]q, ports = [8888],
    routes = [route("%%d.test" %% i, port = 8888, tls = "internal") for i in range(names)],
)] if names else []
stack("front", services = [web] + others)
`, names, image1, convergencePort)
	if err := os.WriteFile(playbook, []byte(text), 0o644); err != nil {
		return nil, err
	}
	run := func(round int) error {
		return o.do(ctx, "run", playbook, "--set", fmt.Sprintf("round=%d", round))
	}
	if err := run(0); err != nil {
		return nil, err
	}
	port := convergencePort
	if names > 0 {
		port = 80
		err := poll(ctx, 5*time.Minute, time.Second, func(ctx context.Context) (bool, error) {
			out, err := o.run(ctx, o.Hosts[0], "", "route", "ls")
			return strings.Count(out, "valid until") == names, err
		})
		if err != nil {
			return nil, fmt.Errorf("not all names have a certificate: %w", err)
		}
	}
	asking, stop := context.WithCancel(ctx)
	defer stop()
	var mu sync.Mutex
	first := map[string]map[string]time.Time{} // first response, by the container's host name and by host
	var work sync.WaitGroup
	for _, h := range o.Hosts {
		work.Go(func() {
			client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}
			for asking.Err() == nil {
				name, at := ask(asking, client, fmt.Sprintf("http://%s:%d/", h.Addr, port))
				mu.Lock()
				if first[name] == nil {
					first[name] = map[string]time.Time{}
				}
				if first[name][h.Name].IsZero() {
					first[name][h.Name] = at
				}
				mu.Unlock()
			}
		})
	}
	ready := map[string]time.Time{} // by the container's host name
	for i := range times {
		if err := run(i + 1); err != nil {
			return nil, err
		}
		tasks, err := o.ps(ctx, "front")
		if err != nil {
			return nil, err
		}
		for _, t := range tasks {
			if t.Status.Ready && len(t.Status.RuntimeID) >= 12 {
				ready[t.Status.RuntimeID[:12]] = t.Status.ReadySince
			}
		}
	}
	stop()
	work.Wait()
	var all []time.Duration
	for name, since := range ready {
		last := time.Duration(0)
		for _, at := range first[name] {
			last = max(last, at.Sub(since))
		}
		if len(first[name]) == len(o.Hosts) && !since.IsZero() {
			all = append(all, last)
		}
	}
	if len(all) < times/2 {
		return nil, fmt.Errorf("only %d of %d tasks were seen on all hosts", len(all), times)
	}
	return all, nil
}

// ask returns the first line of a response, and when it arrived.
func ask(ctx context.Context, client *http.Client, url string) (line string, at time.Time) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", time.Now()
	}
	r.Host = "web.test" // a published port serves any name
	a, err := client.Do(r)
	if err != nil {
		return "", time.Now()
	}
	at = time.Now()
	defer a.Body.Close()
	b, _ := io.ReadAll(a.Body)
	line, _, _ = strings.Cut(string(b), "\n")
	return line, at
}
