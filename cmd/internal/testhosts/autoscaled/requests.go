package autoscaled

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"

	"orch/cmd/internal/testhosts"
	"orch/internal/wake"
)

// client uses each connection once, as Go would repeat a request that fails on a kept one, and hide its loss.
var client = &http.Client{
	Transport:     &http.Transport{DisableKeepAlives: true},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	Timeout:       awaitTimeout,
}

// Send sends a request for a route's hostname to port 80 of a host, and returns the status and the body of the
// response. It is a POST if it has a body.
func Send(ctx context.Context, to *testhosts.Host, hostname, path string, body io.Reader) (int, string, error) {
	method := http.MethodGet
	if body != nil {
		method = http.MethodPost
	}
	r, err := http.NewRequestWithContext(ctx, method, "http://"+to.Addr+path, body)
	if err != nil {
		return 0, "", err
	}
	r.Host = hostname
	response, err := client.Do(r)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return response.StatusCode, string(text), err
}

// Tally counts requests.
type Tally struct {
	mu      sync.Mutex
	sent    int
	lost    []error
	slowest time.Duration
}

// Result returns how many requests have ended, the errors of those that no task responded to, and the longest time.
func (t *Tally) Result() (sent int, lost []error, slowest time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sent, t.lost, t.slowest
}

func (t *Tally) add(started time.Time, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sent, t.slowest = t.sent+1, max(t.slowest, time.Since(started))
	if err != nil {
		t.lost = append(t.lost, fmt.Errorf("sent at %s: %w", started.Format("15:04:05.000"), err))
	}
}

// Load sends n requests to the testserver behind a hostname, at equal intervals and without waiting for responses. Each
// is a GET or a POST to a random host. It stops sending when ctx ends, and returns when all responses have arrived.
func (c *Cluster) Load(ctx context.Context, hostname string, n int, interval time.Duration, t *Tally) {
	c.Repeat(ctx, n, interval, t, func(ctx context.Context, to *testhosts.Host) error {
		return exchange(ctx, to, hostname)
	})
}

// Repeat is like Load, with a function that sends each request and checks its response.
func (c *Cluster) Repeat(
	ctx context.Context, n int, interval time.Duration, t *Tally, send func(context.Context, *testhosts.Host) error,
) {
	var requests sync.WaitGroup
	defer requests.Wait()
	for next := time.Now(); n > 0 && ctx.Err() == nil; n-- {
		requests.Go(func() {
			started := time.Now()
			t.add(started, send(context.WithoutCancel(ctx), c.hosts[rand.IntN(len(c.hosts))]))
		})
		next = next.Add(interval)
		wake.Sleep(ctx, time.Until(next))
	}
}

// exchange sends a GET or a POST, and checks that the response is a task's.
func exchange(ctx context.Context, to *testhosts.Host, hostname string) error {
	path, want, body := "/env?name=HOME", "/\n", io.Reader(nil)
	if rand.IntN(2) == 0 {
		size := 1 + rand.IntN(8000)
		path, want, body = "/take", fmt.Sprintln(size, nil), strings.NewReader(strings.Repeat("x", size))
	}
	status, text, err := Send(ctx, to, hostname, path, body)
	if err == nil && (status != http.StatusOK || text != want) {
		err = fmt.Errorf("status %d: %q", status, text)
	}
	if err != nil {
		return fmt.Errorf("%s%s on %s: %w", hostname, path, to.Name, err)
	}
	return nil
}
