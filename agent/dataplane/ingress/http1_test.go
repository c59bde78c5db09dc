package ingress

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"orch/engine/api"
)

// speaks starts a task that answers every request with text, and then closes the connection if
// close is set.
func speaks(t *testing.T, text string, close bool) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() { // ends with the listener
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				for in := bufio.NewReader(c); ; {
					if _, err := http.ReadRequest(in); err != nil {
						return
					}
					if _, err := io.WriteString(c, text); err != nil || close {
						return
					}
				}
			}()
		}
	}()
	return l.Addr().String()
}

// talk sends parts to a port, and returns everything that comes back until the connection closes.
func talk(t *testing.T, at string, parts ...string) string {
	t.Helper()
	c, err := net.Dial("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, p := range parts {
		if _, err := io.WriteString(c, p); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	all, _ := io.ReadAll(c)
	return string(all)
}

const (
	plainAsk  = "GET /x?y=1 HTTP/1.1\r\nHost: shop\r\n\r\n"
	plainLast = "GET /z HTTP/1.1\r\nHost: shop\r\nConnection: close\r\n\r\n"
)

func TestAnswers(t *testing.T) {
	const chunked = "3\r\nabc\r\n10;x=y\r\n0123456789abcdef\r\n0\r\nT: 1\r\n\r\n"
	big := strings.Repeat("0123456789abcdef", 100_000)
	for name, c := range map[string]struct {
		says  string
		close bool
		asks  []string
		want  string
	}{
		"two": {
			says: "HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: keep-alive\r\nX: 1\r\n\r\nok",
			asks: []string{plainAsk, plainLast},
			want: "HTTP/1.1 200 OK\r\nContent-Length: 2\r\nX: 1\r\n\r\nok" +
				"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nX: 1\r\nConnection: close\r\n\r\nok",
		},
		"pipelined, and cut": {
			says: "HTTP/1.1 204 No Content\r\n\r\n",
			asks: []string{plainAsk + plainAsk[:7], plainAsk[7:] + plainLast[:20], plainLast[20:]},
			want: "HTTP/1.1 204 No Content\r\n\r\nHTTP/1.1 204 No Content\r\n\r\n" +
				"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n",
		},
		"chunked": {
			says: "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" + chunked,
			asks: []string{plainAsk, plainLast},
			want: "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" + chunked +
				"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n" + chunked,
		},
		"until it closes": {
			says: "HTTP/1.1 200 OK\r\n\r\nall of it", close: true, asks: []string{plainAsk},
			want: "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\nall of it",
		},
		"old": {
			says: "HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\nok", close: true, asks: []string{plainAsk, plainLast},
			want: "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok" +
				"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: close\r\n\r\nok",
		},
		"a head only": {
			says: "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n",
			asks: []string{"HEAD / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"},
			want: "HTTP/1.1 200 OK\r\nContent-Length: 9\r\nConnection: close\r\n\r\n",
		},
		"not modified": {
			says: "HTTP/1.1 304 Not Modified\r\nContent-Length: 9\r\n\r\n",
			asks: []string{plainAsk, plainLast},
			want: "HTTP/1.1 304 Not Modified\r\nContent-Length: 9\r\n\r\n" +
				"HTTP/1.1 304 Not Modified\r\nContent-Length: 9\r\nConnection: close\r\n\r\n",
		},
		"hints before": {
			says: "HTTP/1.1 103 Early Hints\r\nLink: a\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n",
			asks: []string{plainLast},
			want: "HTTP/1.1 103 Early Hints\r\nLink: a\r\n\r\n" +
				"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n",
		},
		"a large body": {
			says: fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(big), big),
			asks: []string{plainLast},
			want: fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s", len(big), big),
		},
		"a large head": {
			says: "HTTP/1.1 200 OK\r\nX: " + big[:20_000] + "\r\nContent-Length: 2\r\n\r\nok",
			asks: []string{plainLast},
			want: "HTTP/1.1 200 OK\r\nX: " + big[:20_000] + "\r\nContent-Length: 2\r\nConnection: close\r\n\r\nok",
		},
	} {
		t.Run(name, func(t *testing.T) {
			p, at := start(t), free(t)
			dialable(t, p, onHTTP(at, to(speaks(t, c.says, c.close))...))
			if got := talk(t, at, c.asks...); got != c.want {
				t.Errorf("got %.300q\nwant %.300q", got, c.want)
			}
		})
	}
}

// A response that is invalid or ambiguous isn't forwarded.
func TestBadResponses(t *testing.T) {
	for _, says := range []string{
		"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nContent-Length: 3\r\n\r\nok",
		"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
		"HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n",
		"HTTP/1.1 200 OK\r\nContent-Length: -2\r\n\r\n",
		"HTTP/1.1 200 OK\r\nContent-Length: +2\r\n\r\nok",
		"HTTP/1.1 200 OK\r\nX : 1\r\n\r\n",
		"HTTP/1.1 200 OK\r\n folded\r\n\r\n",
		"HTTP/2.0 200 OK\r\n\r\n",
		"HTTP/1.1 2x0 OK\r\n\r\n",
		"HTTP/1.1 101 Switching Protocols\r\nUpgrade: x\r\nConnection: upgrade\r\n\r\n",
		"SSH-2.0-OpenSSH\r\n\r\n",
		"HTTP/1.1 200 OK\r\nX: " + strings.Repeat("x", maxResponseHead) + "\r\n\r\n",
	} {
		p, at := start(t), free(t)
		dialable(t, p, onHTTP(at, to(speaks(t, says, false))...))
		got := talk(t, at, plainLast)
		if !strings.HasPrefix(got, "HTTP/1.1 502 Bad Gateway\r\n") || !strings.Contains(got, "Connection: close\r\n") {
			t.Errorf("%.80q: got %.200q", says, got)
		}
	}
}

// Requests with bodies are forwarded on the same connection, and invalid ones refused.
func TestRequestsOnOneConnection(t *testing.T) {
	p, at := start(t), free(t)
	_, a := task(t, "a", says("a"))
	dialable(t, p, onHTTP(at, a))
	got := talk(t, at, plainAsk, "POST / HTTP/1.1\r\nHost: shop\r\nContent-Length: 2\r\n\r\nhi", plainLast)
	if strings.Count(got, "HTTP/1.1 200 OK") != 3 || !strings.Contains(got, "a POST shop HTTP/1.1 127.0.0.1 hi") {
		t.Errorf("got %q", got)
	}
	for _, odd := range []string{
		"GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n",
		"GET / HTTP/1.1\r\nHost: a\r\nX : 1\r\n\r\n",
		"GET / HTTP/1.1\r\n\r\n",
		"GET  / HTTP/1.1\r\nHost: a\r\n\r\n",
		"GET / HTTP/1.1\r\nHost: a\r\nContent-Length: x\r\n\r\n",
	} {
		if got := talk(t, at, odd); !strings.HasPrefix(got, "HTTP/1.1 400 ") {
			t.Errorf("%q: got %.100q", odd, got)
		}
	}
	// Lines may end without \r.
	got = talk(t, at, "GET / HTTP/1.1\nHost: shop\nConnection: close\n\n")
	if !strings.HasPrefix(got, "HTTP/1.1 200 OK") {
		t.Errorf("got %q", got)
	}
}

// It is no failure if a task closes an idle connection.
func TestKeptConnectionsMayEnd(t *testing.T) {
	p, at := start(t), free(t)
	dialable(t, p, onHTTP(at, to(speaks(t, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok", true))...))
	if got := talk(t, at, plainAsk, plainAsk, plainAsk, plainLast); strings.Count(got, "HTTP/1.1 200 OK") != 4 {
		t.Errorf("got %q", got)
	}
}

// A client that leaves while its task is busy is noticed, and its request no longer in flight.
func TestClientGoes(t *testing.T) {
	p, at := start(t), free(t)
	asked, release := make(chan bool), make(chan struct{})
	_, a := task(t, "a", func(http.ResponseWriter, *http.Request) { asked <- true; <-release })
	defer close(release)
	ended := make(chan struct{}, 1)
	p.Ended = func() {
		select {
		case ended <- struct{}{}:
		default:
		}
	}
	dialable(t, p, onHTTP(at, a))
	c, err := net.Dial("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	io.WriteString(c, plainAsk)
	<-asked
	p.Publish([]*api.Route{onHTTP(at)}) // the task drains
	if n := p.InFlight(map[string]bool{a.TaskId: true}); n[a.TaskId] != 1 {
		t.Errorf("in flight %v", n)
	}
	c.Close()
	<-ended
	if n := p.InFlight(map[string]bool{a.TaskId: true}); len(n) != 0 {
		t.Errorf("in flight %v", n)
	}
}
