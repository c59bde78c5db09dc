package cluster

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"orch/cmd/internal/testhosts"
	"orch/internal/wake"
)

// world has the hosts and clients of their Docker daemons.
type world struct {
	*testhosts.Set
	clients map[*testhosts.Host]*http.Client
}

func newWorld(set *testhosts.Set) *world {
	w := &world{Set: set, clients: map[*testhosts.Host]*http.Client{}}
	for _, h := range set.Hosts {
		dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", h.Docker)
		}
		w.clients[h] = &http.Client{Transport: &http.Transport{DialContext: dial}}
	}
	return w
}

// but returns all hosts except one.
func (w *world) but(out int) []*testhosts.Host { return slices.Concat(w.Hosts[:out], w.Hosts[out+1:]) }

// onAll runs a command of Docker on one host after the other.
func (w *world) onAll(ctx context.Context, args ...string) error {
	for _, h := range w.Hosts {
		if _, err := h.RunDocker(ctx, args...); err != nil {
			return err
		}
	}
	return nil
}

// ask sends a request to a host's Docker, and decodes the response into answer
// unless that is nil.
func (w *world) ask(ctx context.Context, h *testhosts.Host, method, path string, body, answer any) error {
	content, err := w.request(ctx, h, method, path, body)
	if err != nil {
		return err
	}
	defer content.Close()
	if answer == nil {
		return nil
	}
	return json.NewDecoder(content).Decode(answer)
}

// request sends a request to a host's Docker, and returns the body of the response.
func (w *world) request(ctx context.Context, h *testhosts.Host, method, path string, body any) (io.ReadCloser, error) {
	var content bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&content).Encode(body); err != nil {
			return nil, err
		}
	}
	r, err := http.NewRequestWithContext(ctx, method, "http://docker"+path, &content)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", "application/json")
	a, err := w.clients[h].Do(r)
	if err != nil {
		return nil, err
	}
	if a.StatusCode >= 300 {
		defer a.Body.Close()
		var failure struct{ Message string }
		_ = json.NewDecoder(a.Body).Decode(&failure)
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, a.Status, failure.Message)
	}
	return a.Body, nil
}

// container is a running one.
type container struct {
	ID    string
	Image string
	on    *testhosts.Host
}

// running returns the containers of the benchmark's images on some hosts.
func (w *world) running(ctx context.Context, on []*testhosts.Host) ([]container, error) {
	found := make([][]container, len(on))
	var all errgroup.Group
	for i, h := range on {
		all.Go(func() error { return w.ask(ctx, h, http.MethodGet, "/containers/json", nil, &found[i]) })
	}
	if err := all.Wait(); err != nil {
		return nil, err
	}
	var ours []container
	for i, h := range on {
		for _, c := range found[i] {
			if strings.HasPrefix(c.Image, "orch-bench/") {
				c.on = h
				ours = append(ours, c)
			}
		}
	}
	return ours, nil
}

// kill kills a container, and returns when it has ended.
func (w *world) kill(ctx context.Context, c container) error {
	return w.ask(ctx, c.on, http.MethodPost, "/containers/"+c.ID+"/kill", nil, nil)
}

// until waits until good returns true for the containers of some hosts, for at most two minutes. It lists them after
// Docker's events, as polling would take the CPU time that it measures.
func (w *world) until(ctx context.Context, on []*testhosts.Host, what string, good func([]container) bool) error {
	var followers sync.WaitGroup
	defer followers.Wait()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	var changed wake.Signal
	for _, h := range on {
		events, err := w.request(ctx, h, http.MethodGet, "/events?filters="+url.QueryEscape(startsAndEnds), nil)
		if err != nil {
			return err
		}
		followers.Go(func() {
			defer events.Close()
			for lines := bufio.NewScanner(events); lines.Scan(); {
				changed.Set()
			}
		})
	}
	for {
		now, err := w.running(ctx, on)
		if err == nil && good(now) {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s: %w; %d run", what, cmp.Or(err, ctx.Err()), len(now))
		case <-changed.C():
			wake.Sleep(ctx, 10*time.Millisecond) // Docker's list follows its events
		case <-time.After(250 * time.Millisecond):
		}
	}
}

const startsAndEnds = `{"event": ["start", "die", "stop"]}`

// poll calls try until it returns true. After the limit it returns the last error.
func poll(ctx context.Context, limit, every time.Duration, try func(context.Context) (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	tick := time.NewTicker(every)
	defer tick.Stop()
	var last error
	for {
		done, err := try(ctx)
		if done {
			return nil
		}
		if err != nil && ctx.Err() == nil {
			last = err
		}
		select {
		case <-ctx.Done():
			if last != nil {
				return fmt.Errorf("not within %v: %w", limit, last)
			}
			return fmt.Errorf("not within %v", limit)
		case <-tick.C:
		}
	}
}

// count returns a condition for until: n containers run.
func count(n int) func([]container) bool {
	return func(all []container) bool { return len(all) == n }
}

// twelveRun returns a condition for until: twelve containers run, all with an image.
func twelveRun(image string) func([]container) bool {
	return func(all []container) bool {
		return len(all) == twelve && !slices.ContainsFunc(all, func(c container) bool { return c.Image != image })
	}
}

// isReplaced returns a condition for until: twelve containers run, and the victim isn't among them.
func isReplaced(victim container) func([]container) bool {
	return func(all []container) bool {
		return len(all) == twelve && !slices.ContainsFunc(all, func(c container) bool { return c.ID == victim.ID })
	}
}

// inBackground runs work until stop is called, which cancels its context and waits for it.
func inBackground(ctx context.Context, work func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { work(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}
