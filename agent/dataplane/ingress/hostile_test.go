package ingress

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"sync"
	"testing"
	"time"

	frames "golang.org/x/net/http2"

	"orch/engine/api"
	"orch/internal/testneed"
)

// Whatever a client does, other clients are served, and what it has cost is released when it leaves.
func TestHostileClients(t *testing.T) {
	testneed.Time(t)
	p, at := start(t), free(t)
	large := bytes.Repeat([]byte("x"), 256<<10)
	answer := func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			_, _ = w.Write(large)
		}
	}
	_, two := task(t, "two", answer)
	old := httptest.NewServer(http.HandlerFunc(answer))
	defer old.Close()
	one := &api.Target{TaskId: "s/one#1", Address: old.Listener.Addr().String()}
	roots := certify(t, p, "shop.test")
	dialable(t, p, ruled(at, api.ProtocolHTTPS, &api.Rule{Host: "shop.test", Path: "/"}, one, two))
	before := used()
	for name, attack := range map[string]func(*testing.T, string){
		"handshakes": shakes, "resets": resets, "an endless head": continuations,
		"settings": func(t *testing.T, at string) {
			flood(t, at, func(c *client2) error { return c.WriteSettings() })
		},
		"pings": func(t *testing.T, at string) {
			flood(t, at, func(c *client2) error { return c.WritePing(false, [8]byte{}) })
		},
		"unread streams": unreadStreams,
	} {
		t.Run(name, func(t *testing.T) {
			over, stop := context.WithCancel(t.Context())
			var others sync.WaitGroup
			for _, http2 := range []bool{false, true} {
				others.Go(func() { visits(t, over, browser(t, at, roots, http2)) })
			}
			attack(t, at)
			stop()
			others.Wait()
		})
		released(t, before)
	}
}

// visits sends requests by new connections and kept ones until over ends. None may fail.
func visits(t *testing.T, over context.Context, c *http.Client) {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for n := 0; over.Err() == nil || n < 10; n++ {
		<-tick.C
		a, err := c.Get("https://shop.test/")
		if err != nil {
			t.Error("an ordinary client: ", err)
			return
		}
		a.Body.Close()
		if a.StatusCode != http.StatusOK {
			t.Errorf("an ordinary client got status %d", a.StatusCode)
		}
		if n%5 == 0 {
			c.CloseIdleConnections()
		}
	}
	c.CloseIdleConnections()
}

// usage is what this process uses.
type usage struct{ goroutines, heap int }

func used() usage {
	runtime.GC()
	runtime.GC() // the first one leaves what is in a sync.Pool
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return usage{runtime.NumGoroutine(), int(m.HeapAlloc)}
}

// released returns once this process uses no more than before, apart from some idle connections to tasks, and memory
// that Go's runtime keeps for goroutines.
func released(t *testing.T, before usage) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		now := used()
		if now.goroutines < before.goroutines+50 && now.heap < before.heap+16<<20 {
			return
		}
		select {
		case <-tick.C:
		case <-t.Context().Done():
			t.Fatalf("%+v is in use, and was %+v before", now, before)
		}
	}
}

// shakes starts many handshakes with the same hello, which costs the client nothing.
func shakes(t *testing.T, at string) {
	const number = 2_000
	here, there := net.Pipe()
	go func() {
		_ = tls.Client(here, &tls.Config{ServerName: "shop.test"}).Handshake()
	}()
	hello := make([]byte, 4096)
	n, err := there.Read(hello)
	if err != nil {
		t.Fatal(err)
	}
	there.Close()
	var clients sync.WaitGroup
	for range 64 {
		clients.Go(func() {
			for range number / 64 {
				c, err := net.Dial("tcp", at)
				if err != nil {
					t.Error(err)
					return
				}
				_, _ = c.Write(hello[:n])
				if _, err := io.ReadFull(c, make([]byte, 1000)); err != nil {
					t.Error(err)
				}
				c.Close()
			}
		})
	}
	clients.Wait()
}

// resets starts requests and cancels them at once (CVE-2023-44487).
func resets(t *testing.T, at string) {
	c := dial2(t, at)
	defer c.Conn.Close()
	go io.Copy(io.Discard, c.Conn)
	for i := range uint32(20_000) {
		if c.ask(2*i+1, "GET", true) != nil || c.WriteRSTStream(2*i+1, frames.ErrCodeCancel) != nil {
			return // the server has noticed
		}
	}
}

// continuations sends a head that doesn't end (CVE-2024-27316).
func continuations(t *testing.T, at string) {
	c := dial2(t, at)
	defer c.Conn.Close()
	go io.Copy(io.Discard, c.Conn)
	_ = c.WriteHeaders(frames.HeadersFrameParam{StreamID: 1})
	part := bytes.Repeat([]byte("\x00\x01a\x01b"), 1000) // literal fields
	for range 10_000 {
		if c.WriteContinuation(1, false, part) != nil {
			return
		}
	}
	t.Error("the server takes a head of 50 MB")
}

// flood sends frames that need an answer, and reads none.
func flood(t *testing.T, at string, send func(*client2) error) {
	c := dial2(t, at)
	defer c.Conn.Close()
	for range 100_000 {
		if send(c) != nil {
			return
		}
	}
}

// unreadStreams asks for many large responses, and reads none.
func unreadStreams(t *testing.T, at string) {
	for range 3 {
		c := dial2(t, at, frames.Setting{ID: frames.SettingInitialWindowSize, Val: 1})
		defer c.Conn.Close()
		for i := range uint32(200) {
			if err := c.ask(2*i+1, "POST", true); err != nil {
				t.Error(err)
			}
		}
		answered := 0
		for answered < 200 {
			f, err := c.ReadFrame()
			if err != nil {
				t.Fatal(err)
			}
			if f.Header().Type == frames.FrameHeaders {
				answered++
			}
		}
	}
}
