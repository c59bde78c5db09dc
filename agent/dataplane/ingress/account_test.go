package ingress

import (
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

// entries counts a ledger's entries by their outcome. served includes the slow ones.
type entries struct{ open, served, failed, refused, abandoned uint32 }

func entriesOf(p *Publisher, version string) (sum entries) {
	q := &api.TrafficQuery{Service: "s/web", Version: version, Window: durationpb.New(5 * time.Minute), ByTask: true}
	for _, task := range p.Traffic(q).Tasks {
		for _, s := range task.Seconds {
			sum.open += s.Open
			sum.served += s.Served + s.Slow
			sum.failed += s.Failed
			sum.refused += s.Refused
			sum.abandoned += s.Abandoned
		}
	}
	return sum
}

func awaitEntries(t *testing.T, p *Publisher, version string, want entries) {
	t.Helper()
	check := func(t *assert.CollectT) { assert.Equal(t, want, entriesOf(p, version)) }
	require.EventuallyWithT(t, check, time.Minute, time.Millisecond)
}

func TestEachTaskThatWasTriedHasOneEntry(t *testing.T) {
	for name, c := range map[string]struct {
		listensAfter, takes time.Duration
		status              int
		err, cause          error
		want                entries
	}{
		"served":            {status: 404, want: entries{served: 1}},
		"server error":      {status: 500, want: entries{failed: 1}},
		"invalid response":  {err: broken("", ""), want: entries{failed: 1}},
		"dropped by both":   {err: unanswered("", ""), want: entries{refused: 1, failed: 1}},
		"held in vain":      {listensAfter: time.Hour, want: entries{refused: 1, failed: 1}},
		"held, then served": {listensAfter: 5 * time.Second, status: 200, want: entries{refused: 1, served: 1}},
		"held, translated":  {listensAfter: 5 * time.Second, err: errOnlyHTTP1},
		"abandoned":         {takes: time.Second, err: errGone, want: entries{abandoned: 1}},
		"left at once":      {err: errGone},
		"rule's timeout":    {err: errGone, cause: errLate, want: entries{failed: 1}},
		"body too large":    {takes: time.Minute, err: errBodySize},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, began := &Publisher{}, time.Now()
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			_, _ = backendWith(p, 2, 0).forward(ctx, fakeAttempt(func(target *api.Target) (int, error) {
				if time.Since(began) < c.listensAfter {
					return 0, unreachable(target, context.DeadlineExceeded)
				}
				time.Sleep(c.takes) // on the simulated clock
				if c.cause != nil {
					cancel(c.cause)
				}
				return c.status, c.err
			}), &account{})
			require.Equal(t, c.want, entriesOf(p, "v"), name)
		})
	}
}

// recordedSite publishes a version "live" and a version "dark" that only gets copies.
func recordedSite(t *testing.T, client2, task2 bool, h http.HandlerFunc) (p *Publisher, c *http.Client, url string) {
	p, at := start(t), free(t)
	dialable(t, p, mirrored(at, 100, served(t, "live", task2, h), served(t, "dark", task2, says("dark"))))
	if client2 {
		return p, over2(t), "http://" + at
	}
	return p, http.DefaultClient, "http://" + at
}

func TestOnlyTheTaskCanFailAResponseThatHasBegun(t *testing.T) {
	eachProtocol(t, func(t *testing.T, client2, task2 bool) {
		p, client, url := recordedSite(t, client2, task2, func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/maintenance":
				w.Header().Set("Retry-After", "60")
				w.WriteHeader(http.StatusServiceUnavailable)
			case "/stream":
				for r.Context().Err() == nil {
					_, _ = w.Write(make([]byte, 4096))
				}
			case "/cut":
				_ = http.NewResponseController(w).Flush()
				panic(http.ErrAbortHandler)
			}
		})
		stream, err := client.Get(url + "/stream")
		require.NoError(t, err)
		require.Equal(t, entries{served: 1}, entriesOf(p, "live"))
		stream.Body.Close()
		fetch(t, client, "GET", url+"/maintenance", "")
		if cut, err := client.Post(url+"/cut", "", nil); err == nil {
			outcome(cut)
		}
		awaitCopies(t, p, 2)
		require.Eventually(t, func() bool { return p.TotalInFlight() == 0 }, time.Minute, time.Millisecond)
		require.Equal(t, entries{served: 1, refused: 1, failed: 1}, entriesOf(p, "live"))
		require.Zero(t, entriesOf(p, "dark"))
	})
}

func TestARequestIsOnlyOpenWhileItWaitsForItsTask(t *testing.T) {
	test := func(t *testing.T, client2, task2 bool, contentType string) {
		arrived, respond := make(chan struct{}), make(chan struct{})
		p, client, url := recordedSite(t, client2, task2, func(_ http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodPost {
				return // the probe for HTTP/2
			}
			close(arrived)
			_, _ = io.Copy(io.Discard, r.Body)
			select {
			case <-respond:
			case <-t.Context().Done():
			}
		})
		body, upload := io.Pipe()
		defer upload.Close()
		go func() {
			if a, err := client.Post(url, contentType, body); err == nil {
				a.Body.Close()
			}
		}()
		_, _ = io.WriteString(upload, "part")
		<-arrived
		awaitEntries(t, p, "live", entries{})
		upload.Close()
		awaitEntries(t, p, "live", entries{open: 1})
		close(respond)
		awaitEntries(t, p, "live", entries{served: 1})
	}
	eachProtocol(t, func(t *testing.T, client2, task2 bool) { test(t, client2, task2, "text/plain") })
	t.Run("gRPC", func(t *testing.T) { test(t, true, true, "application/grpc") })
}

func TestTCPConnectionsAreEntered(t *testing.T) {
	p, at := start(t), free(t)
	dialable(t, p, onHTTP(free(t))) // the publisher runs
	r := on(at, served(t, "v", false, says("")), &api.Target{TaskId: "closed", Version: "v", Address: free(t)})
	r.Service = "s/web"
	p.Publish([]*api.Route{r})
	for range 2 {
		exchanged(t, net.Dial, at, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
		require.Eventually(t, func() bool { return p.TotalInFlight() == 0 }, time.Minute, time.Millisecond)
	}
	require.Equal(t, entries{served: 2, refused: 1}, entriesOf(p, "v"))
}
