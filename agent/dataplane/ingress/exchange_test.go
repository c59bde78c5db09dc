package ingress

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"orch/engine/api"
)

// A request that a task doesn't answer is sent again only if it is safe, and not to all tasks:
// the request itself may be the cause.
func TestUnansweredRequests(t *testing.T) {
	for _, c := range []struct {
		method            string
		broken, good      int
		want, brokenAsked int
	}{
		{"GET", 1, 1, 200, 1}, {"GET", 2, 1, 200, 2}, {"GET", 5, 0, 502, maxSeenBy}, {"GET", 1, 0, 502, 1},
		{"HEAD", 1, 1, 200, 1}, {"POST", 1, 1, 502, 1}, {"PUT", 1, 1, 502, 1}, {"DELETE", 1, 1, 502, 1},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			p, at := start(t), free(t)
			var targets []*api.Target
			var broken []*scripted
			for i := range c.broken {
				s := newScripted(t, exchangeCase{closes: true})
				broken = append(broken, s)
				targets = append(targets, &api.Target{TaskId: fmt.Sprint("s/broken#", i), Address: s.Addr().String()})
			}
			for i := range c.good {
				s := newScripted(t, exchangeCase{task: "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"})
				good := &api.Target{TaskId: fmt.Sprint("s/good#", i), Address: s.Addr().String()}
				good.Suspect = true // it is picked last
				targets = append(targets, good)
			}
			dialable(t, p, onHTTP(at, targets...))
			got := talk(t, at, c.method+" /x HTTP/1.1\r\nHost: shop\r\nConnection: close\r\n\r\n")
			asked := 0
			for _, s := range broken {
				asked += len(s.asked)
			}
			if !strings.HasPrefix(got, fmt.Sprintf("HTTP/1.1 %d ", c.want)) || asked != c.brokenAsked {
				t.Errorf("%d broken tasks were asked; got %q", asked, got)
			}
			if c.want == 502 && !strings.Contains(got, `task "s/broken#`) {
				t.Errorf("the response doesn't name the task: %q", got)
			}
		})
	}
}

// Bodies of any size and kind reach the task, and the connections stay open.
func TestUploads(t *testing.T) {
	p, at := start(t), free(t)
	_, a := task(t, "a", func(w http.ResponseWriter, r *http.Request) {
		n, err := io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, n, " ", err, " ", r.Trailer.Get("Sum"))
	})
	dialable(t, p, onHTTP(at, a))
	dials := 0
	tr := &http.Transport{DialContext: func(ctx context.Context, n, address string) (net.Conn, error) {
		dials++
		return (&net.Dialer{}).DialContext(ctx, n, address)
	}}
	defer tr.CloseIdleConnections()
	for _, size := range []int{0, 1, 5000, 40_000, 5 << 20} {
		for _, chunked := range []bool{false, true} {
			r, err := http.NewRequestWithContext(t.Context(), "POST", "http://"+at, bytes.NewReader(make([]byte, size)))
			if err != nil {
				t.Fatal(err)
			}
			want := fmt.Sprint(size, " <nil> ")
			if chunked {
				r.ContentLength, r.Body = -1, io.NopCloser(bytes.NewReader(make([]byte, size)))
				r.Trailer = http.Header{"Sum": {"all"}}
				want += "all"
			}
			answer, err := tr.RoundTrip(r)
			if err != nil {
				t.Fatal(err)
			}
			got, err := io.ReadAll(answer.Body)
			if err != nil || string(got) != want {
				t.Errorf("%d bytes: %q, %v", size, got, err)
			}
		}
	}
	if dials != 1 {
		t.Errorf("%d connections", dials)
	}
}

// opened returns a client's connection on which a request has been sent.
func opened(t *testing.T, at, request string) (net.Conn, *bufio.Reader) {
	c, err := net.Dial("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	if _, err := io.WriteString(c, request); err != nil {
		t.Fatal(err)
	}
	return c, bufio.NewReader(c)
}

// expect reads the text that must come next.
func expect(t *testing.T, in *bufio.Reader, text string) {
	t.Helper()
	b := make([]byte, len(text))
	if n, err := io.ReadFull(in, b); err != nil || string(b) != text {
		t.Fatalf("got %q, %v, want %q", b[:n], err, text)
	}
}

func TestExpectContinue(t *testing.T) {
	p, at := start(t), free(t)
	_, a := task(t, "a", says("a"))
	dialable(t, p, onHTTP(at, a))
	c, in := opened(t, at, "POST / HTTP/1.1\r\nHost: shop\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n")
	expect(t, in, "HTTP/1.1 100 Continue\r\n\r\n")
	io.WriteString(c, "hi")
	expect(t, in, "HTTP/1.1 200 OK\r\n")
}

// A client that is refused while it sends a large body can still read the response.
func TestEarlyAnswers(t *testing.T) {
	p, at := start(t), free(t)
	_, a := task(t, "a", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close")
		http.Error(w, "too much", http.StatusRequestEntityTooLarge)
	})
	dialable(t, p, onHTTP(at, a))
	c, in := opened(t, at, "POST / HTTP/1.1\r\nHost: shop\r\nContent-Length: 100000000\r\n\r\n")
	sent := make(chan bool)
	go func() { // ends when the connection does
		defer close(sent)
		_, _ = c.Write(make([]byte, 100_000_000))
	}()
	answer, err := http.ReadResponse(in, nil)
	if err != nil || answer.StatusCode != 413 || !answer.Close {
		t.Fatal(answer, err)
	}
	if text, err := io.ReadAll(answer.Body); string(text) != "too much\n" || err != nil {
		t.Errorf("%q, %v", text, err)
	}
	c.Close()
	<-sent
}

// The proxy gives up on a task that doesn't read the request.
func TestStuckTask(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0") // only the kernel accepts connections
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	p, at := start(t), free(t)
	p.Limits.Silence = time.Millisecond
	dialable(t, p, onHTTP(at, to(l.Addr().String())...))
	c, in := opened(t, at, "POST / HTTP/1.1\r\nHost: shop\r\nContent-Length: 100000000\r\n\r\n")
	sent := make(chan bool)
	go func() { // ends when the connection does
		defer close(sent)
		_, _ = c.Write(make([]byte, 100_000_000))
	}()
	expect(t, in, "HTTP/1.1 504 Gateway Timeout\r\n")
	c.Close()
	<-sent
}

// Request and response may be sent at the same time, and each piece is forwarded at once. A
// client that leaves is noticed although the task is silent.
func TestStreams(t *testing.T) {
	for _, by := range []*otherNode{nil, newOtherNode(t)} {
		p, at := start(t), free(t)
		done := make(chan bool)
		_, a := task(t, "a", func(w http.ResponseWriter, r *http.Request) {
			defer close(done)
			control := http.NewResponseController(w)
			_ = control.EnableFullDuplex()
			_ = control.Flush() // a head alone
			in := bufio.NewReader(r.Body)
			for {
				line, err := in.ReadString('\n')
				if err != nil {
					break
				}
				io.WriteString(w, "got "+line)
				_ = control.Flush()
			}
			<-r.Context().Done()
		})
		if by != nil {
			p.Dial, a = by.dial, by.target(a)
		}
		dialable(t, p, onHTTP(at, a))
		c, in := opened(t, at, "POST / HTTP/1.1\r\nHost: shop\r\nTransfer-Encoding: chunked\r\n\r\n")
		answer, err := http.ReadResponse(in, nil)
		if err != nil {
			t.Fatal(err)
		}
		body := bufio.NewReader(answer.Body)
		for range 3 {
			io.WriteString(c, "4\r\nyou\n\r\n")
			expect(t, body, "got you\n")
		}
		c.Close()
		<-done
		for len(p.InFlight(map[string]bool{a.TaskId: true})) > 0 && t.Context().Err() == nil {
		}
	}
}

// A silent task is not a failure, an incomplete head is.
func TestLongPolling(t *testing.T) {
	p, at := start(t), free(t)
	p.Limits.Head = time.Millisecond
	half := newScripted(t, exchangeCase{task: "HTTP/1.1 200 OK\r\n"})
	release := make(chan bool)
	asked := make(chan bool)
	_, slow := task(t, "slow", func(w http.ResponseWriter, r *http.Request) { asked <- true; <-release })
	dialable(t, p, onHTTP(at, slow))
	_, in := opened(t, at, plainAsk)
	<-asked
	p.Publish([]*api.Route{onHTTP(at, &api.Target{TaskId: "s/half#1", Address: half.Addr().String()})})
	for range 5 { // the limit for a head expires again and again
		if got := talk(t, at, plainLast); !strings.HasPrefix(got, "HTTP/1.1 504 ") {
			t.Errorf("got %q", got)
		}
	}
	close(release)
	expect(t, in, "HTTP/1.1 200 OK\r\n")
}
