package relay

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A node that refuses is dialled about once a second, however many requests there are; those in between fail at once.
func TestDialsArePaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dials, refused := 0, errors.New("refused")
		l := &link{dial: func() (*http.ClientConn, error) { dials++; return nil, refused }}
		begin := time.Now()
		for time.Since(begin) < time.Minute {
			if _, _, err := l.take(t.Context()); !errors.Is(err, refused) {
				t.Fatal(err)
			}
			<-time.After(time.Millisecond)
		}
		if least, most := 60, 130; dials < least || dials > most {
			t.Errorf("%d dials in a minute, not %d to %d", dials, least, most)
		}
		l.answered()
		if was := dials; func() int { _, _, _ = l.take(t.Context()); return dials }() != was+1 {
			t.Error("a node that answered isn't dialled at once")
		}
	})
}

// A dial outlives the requests that gave up on it, and serves later ones.
func TestDialIsShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dials, conn := 0, &http.ClientConn{}
		l := &link{dial: func() (*http.ClientConn, error) {
			dials++
			<-time.After(5 * time.Second)
			return conn, nil
		}}
		take := func(patience time.Duration) (*http.ClientConn, error) {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			c, _, err := l.take(ctx)
			return c, err
		}
		var work sync.WaitGroup
		for range 100 {
			work.Go(func() {
				if _, err := take(2 * time.Second); !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("too early: %v", err)
				}
				if c, err := take(4 * time.Second); c != conn {
					t.Errorf("not connected: %v", err)
				}
			})
		}
		work.Wait()
		if dials != 1 {
			t.Errorf("%d dials", dials)
		}
	})
}

func TestStreamsThatWaitAreBounded(t *testing.T) {
	l := &link{}
	for range maxOpening {
		if err := l.enter(); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.enter(); err == nil || !strings.Contains(err.Error(), "waiting for its node") {
		t.Errorf("one more: %v", err)
	}
	l.leave()
	if err := l.enter(); err != nil {
		t.Errorf("after one has left: %v", err)
	}
}

// A request that gives up while it waits for room on the connection doesn't affect the connection: the next request
// gets neither its error nor a new connection.
func TestGivenUpOnABusyConnection(t *testing.T) {
	var connections atomic.Int64
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).Flush()
		_, _ = io.Copy(io.Discard, r.Body) // until the client closes
	}))
	server.EnableHTTP2 = true
	server.Config.HTTP2 = &http.HTTP2Config{MaxConcurrentStreams: 1}
	server.Config.ConnState = func(_ net.Conn, s http.ConnState) {
		if s == http.StateNew {
			connections.Add(1)
		}
	}
	server.StartTLS()
	defer server.Close()
	c := &Client{
		TLS: func(string) *tls.Config {
			return &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}
		},
		Address: func(string) (string, bool) { return server.Listener.Addr().String(), true },
	}
	defer c.Close()
	connect := func(patience time.Duration) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		return c.Connect(ctx, "tcp", "there", "s/web.1#1", 80)
	}
	first, err := connect(time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := connect(10 * time.Millisecond); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("beside it: %v", err)
	}
	first.Close()
	if _, err := connect(time.Minute); err != nil {
		t.Errorf("after it: %v", err)
	}
	if n := connections.Load(); n != 1 {
		t.Errorf("%d connections", n)
	}
}
