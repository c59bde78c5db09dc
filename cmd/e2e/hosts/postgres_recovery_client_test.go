package hosts

import (
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/internal/wake"
)

// postInterval is the pause between two requests of a poster.
const postInterval = 200 * time.Millisecond

// poster is a client of testdata/postgres-uploads.py, outside of the cluster.
type poster struct {
	mu    sync.Mutex
	host  string // whose published port it uses
	posts []post
}

// post is a request to store a row with its file.
type post struct {
	name        string
	sent, ended time.Time
	process     string // of the application, if it has acknowledged the request
}

func (p post) isAcknowledged() bool { return p.process != "" }

// startPoster returns a client that runs until the test ends.
func startPoster(t *testing.T, h *testhosts.Host) *poster {
	c := &poster{host: h.Addr}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for count := 0; wake.Sleep(t.Context(), postInterval); count++ {
			c.send(strconv.Itoa(count))
		}
	})
	return c
}

func (c *poster) send(name string) {
	c.mu.Lock()
	url := "http://" + net.JoinHostPort(c.host, storePort) + "/" + name
	c.mu.Unlock()

	p := post{name: name, sent: time.Now()}
	if response, err := e2e.Impatient.Post(url, "", http.NoBody); err == nil {
		p.process = response.Header.Get("Process")
		response.Body.Close()
	}
	p.ended = time.Now()

	c.mu.Lock()
	defer c.mu.Unlock()
	c.posts = append(c.posts, p)
}

// use sends further requests to another host.
func (c *poster) use(h *testhosts.Host) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.host = h.Addr
}

// all returns the requests that have ended, oldest first.
func (c *poster) all() []post {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.posts)
}

// servedSince returns the acknowledged requests that were sent after a time.
func (c *poster) servedSince(since time.Time) (served []post) {
	for _, p := range c.all() {
		if p.isAcknowledged() && p.sent.After(since) {
			served = append(served, p)
		}
	}
	return served
}
