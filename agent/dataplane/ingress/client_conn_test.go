package ingress

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"testing"
	"time"

	"orch/engine/api"
)

// awaitParking returns once no goroutine serves an HTTP/1 connection.
func awaitParking(t *testing.T) {
	t.Helper()
	stacks := make([]byte, 1<<20)
	for tick, late := time.Tick(parkAfter/4), time.After(time.Minute); ; {
		select {
		case <-tick:
		case <-late:
			t.Fatal("a connection keeps its goroutine")
		}
		if !bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("(*clientConn).run")) {
			return
		}
	}
}

// keptClient is a client's connection to a publisher of its own.
type keptClient struct {
	net.Conn
	t         *testing.T
	publisher *Publisher
	stop      func() // ends the publisher, and waits for that
	next      func() (*http.Response, error)
}

// newKeptClient returns a connection whose first request was answered.
func newKeptClient(t *testing.T, protocol string, limits Limits) *keptClient {
	p, at := &Publisher{Logger: slog.New(slog.DiscardHandler), Limits: limits}, free(t)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { p.Run(ctx); close(done) }()
	k := &keptClient{t: t, publisher: p, stop: func() { cancel(); <-done }}
	t.Cleanup(k.stop)
	_, a := task(t, "a", says("a"))
	roots := certify(t, p, "shop.test")
	dialable(t, p, ruled(at, protocol, &api.Rule{Host: "shop.test", Path: "/"}, a))
	c, err := net.Dial("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	if protocol == api.ProtocolHTTPS {
		c = tls.Client(c, &tls.Config{RootCAs: roots, ServerName: "shop.test"})
	}
	t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	k.Conn, k.next = c, newResponses(c)
	k.request(shopRequest)
	return k
}

const shopRequest = "GET / HTTP/1.1\r\nHost: shop.test\r\n\r\n"

// request sends text, and returns the response, which must be the task's.
func (k *keptClient) request(text string) *http.Response {
	k.t.Helper()
	_, _ = io.WriteString(k, text)
	r, err := k.next()
	if err != nil || r.StatusCode != http.StatusOK {
		k.t.Fatal(r, err)
	}
	_, _ = io.Copy(io.Discard, r.Body)
	return r
}

func (k *keptClient) expectEnd() {
	k.t.Helper()
	if n, err := k.Read(make([]byte, 1)); err != io.EOF {
		k.t.Fatalf("read %d bytes, %v; want the end of the connection", n, err)
	}
}

// A connection that has given up its goroutine continues and ends like any other.
func TestParkedConnections(t *testing.T) {
	for name, then := range map[string]func(*keptClient){
		"more requests": func(k *keptClient) {
			k.request("POST / HTTP/1.1\r\nHost: shop.test\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\n\r\n")
			awaitParking(k.t)
			k.request(shopRequest + shopRequest)
			k.request("")
		},
		"a head in parts": func(k *keptClient) {
			_, _ = io.WriteString(k, shopRequest[:9])
			<-time.After(2 * parkAfter) // the client's pause, in which the first part must not be forgotten
			k.request(shopRequest[9:])
			awaitParking(k.t)
		},
		"the client closes its half": func(k *keptClient) {
			_ = k.Conn.(interface{ CloseWrite() error }).CloseWrite()
			k.expectEnd()
		},
		"the port is no longer published": func(k *keptClient) {
			k.publisher.Publish(nil)
			k.expectEnd()
		},
		"the process ends": func(k *keptClient) {
			k.stop()
			k.expectEnd()
		},
		"another process takes over": func(k *keptClient) {
			retired := make(chan struct{})
			go func() { k.publisher.Retire(); close(retired) }()
			for !k.request(shopRequest).Close {
				awaitParking(k.t)
			}
			k.expectEnd()
			<-retired
		},
	} {
		for _, protocol := range []string{api.ProtocolHTTP, api.ProtocolHTTPS} {
			t.Run(name+", "+protocol, func(t *testing.T) {
				k := newKeptClient(t, protocol, Limits{})
				awaitParking(t)
				then(k)
			})
		}
	}
}

func TestWhichConnectionsAreParkedAtOnce(t *testing.T) {
	unread := rest{in: new([chunk]byte), to: 1}
	for name, c := range map[string]struct {
		conn *clientConn
		in   string
		want bool
	}{
		"idle":             {&clientConn{}, "", true},
		"idle, with TLS":   {&clientConn{secured: &secured{wire: &wire{}}}, "", true},
		"busy":             {&clientConn{isBusy: true}, "", false},
		"another request":  {&clientConn{}, "GET", false},
		"part of a record": {&clientConn{secured: &secured{wire: &wire{}, rest: unread}}, "", false},
		"another record":   {&clientConn{secured: &secured{wire: &wire{rest: unread}}}, "", false},
	} {
		x := &exchange{clientConn: c.conn, in: []byte(c.in)}
		if got := x.parksAtOnce(); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}

func TestIdleConnectionsTimeOut(t *testing.T) {
	for _, protocol := range []string{api.ProtocolHTTP, api.ProtocolHTTPS} {
		newKeptClient(t, protocol, Limits{Idle: 5 * parkAfter}).expectEnd()
	}
}
