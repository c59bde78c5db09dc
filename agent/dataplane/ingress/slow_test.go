package ingress

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	frames "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"orch/engine/api"
)

// client2 is a client that sends whatever frames of HTTP/2 a test wants.
type client2 struct {
	*frames.Framer
	net.Conn
	head    bytes.Buffer
	encoder *hpack.Encoder
}

// dial2 connects to an HTTPS port, and greets.
func dial2(t testing.TB, at string, settings ...frames.Setting) *client2 {
	c, err := tls.Dial("tcp", at, &tls.Config{
		ServerName: "shop.test", InsecureSkipVerify: true, NextProtos: []string{"h2"},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	two := &client2{Framer: frames.NewFramer(c, c), Conn: c}
	two.encoder = hpack.NewEncoder(&two.head)
	_, _ = io.WriteString(c, frames.ClientPreface)
	_ = two.WriteSettings(settings...)
	return two
}

// ask starts a request on a stream; its body is to follow unless end is set.
func (c *client2) ask(stream uint32, method string, end bool) error {
	return c.askFor(stream, method, "shop.test", "/", end)
}

func (c *client2) askFor(stream uint32, method, authority, path string, end bool) error {
	c.head.Reset()
	for _, f := range []string{":method " + method, ":scheme https", ":authority " + authority, ":path " + path} {
		name, value, _ := strings.Cut(f, " ")
		_ = c.encoder.WriteField(hpack.HeaderField{Name: name, Value: value})
	}
	return c.WriteHeaders(frames.HeadersFrameParam{
		StreamID: stream, BlockFragment: c.head.Bytes(), EndHeaders: true, EndStream: end,
	})
}

// ended reads frames until the server ends the stream or the connection, and returns how.
func (c *client2) ended(stream uint32) string {
	var status string
	c.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	for {
		f, err := c.ReadFrame()
		switch f := f.(type) {
		case nil:
			return "connection: " + err.Error()
		case *frames.MetaHeadersFrame:
			status = f.PseudoValue("status")
		case *frames.RSTStreamFrame:
			return status + " reset"
		}
		if f.Header().StreamID == stream && f.Header().Flags.Has(frames.FlagDataEndStream) {
			return status
		}
	}
}

// A client that stops in the middle of its handshake loses its connection.
func TestSlowHandshake(t *testing.T) {
	p := start(t)
	p.Limits.Handshake = time.Millisecond
	at, _ := secureRoute(t, p)
	c, err := net.Dial("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, _ = io.WriteString(c, "\x16\x03\x01\x02\x00\x01")
	if b, _ := io.ReadAll(c); len(b) > 0 {
		t.Errorf("answered by %q", b)
	}
}

// A client that stops in the middle loses its connection, or the stream, and holds no task any longer.
func TestSlowClients(t *testing.T) {
	left := make(chan bool)
	swallow := func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost { // the question whether the task speaks HTTP/2
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
		left <- true
	}
	_, two := task(t, "two", swallow)
	old := httptest.NewServer(http.HandlerFunc(swallow))
	defer old.Close()
	one := &api.Target{TaskId: "s/one#1", Address: old.Listener.Addr().String()}
	secure := func(t *testing.T, at string) *tls.Conn {
		// On a busy machine, the short limit may already expire during the handshake.
		for deadline := time.Now().Add(time.Minute); ; {
			c, err := tls.Dial("tcp", at, &tls.Config{ServerName: "shop.test", InsecureSkipVerify: true})
			if err == nil {
				return c
			}
			if time.Now().After(deadline) {
				t.Fatal(err)
			}
		}
	}
	const post = "POST / HTTP/1.1\r\nHost: shop.test\r\nContent-Length: 5\r\n\r\nhi"
	for _, target := range []*api.Target{one, two} {
		for name, c := range map[string]struct {
			stop func(t *testing.T, at string) string // returns the answer
			want string
			task bool // it got the request
		}{
			"in a record": {func(t *testing.T, at string) string {
				c := secure(t, at)
				defer c.Close()
				_, _ = io.WriteString(c.NetConn(), "\x17\x03\x03\x00\x40x")
				b, _ := io.ReadAll(c)
				return string(b)
			}, "", false},
			"in the head": {func(t *testing.T, at string) string {
				c := secure(t, at)
				defer c.Close()
				_, _ = io.WriteString(c, post[:30])
				b, _ := io.ReadAll(c)
				return string(b)
			}, "", false},
			"in the body": {func(t *testing.T, at string) string {
				c := secure(t, at)
				defer c.Close()
				_, _ = io.WriteString(c, post)
				b, _ := io.ReadAll(c)
				return string(b)[:12]
			}, "HTTP/1.1 408", true},
			"in the body of a stream": {func(t *testing.T, at string) string {
				c := dial2(t, at)
				defer c.Conn.Close()
				_ = c.ask(1, "POST", false)
				_ = c.WriteData(1, false, []byte("hi"))
				return c.ended(1)
			}, "408", true},
		} {
			t.Run(name+" to "+strings.TrimPrefix(target.TaskId, "s/"), func(t *testing.T) {
				// Only the limit that has to expire is short, so that the steps before it may take any time.
				p, at := start(t), free(t)
				if c.task {
					p.Limits.Body = 100 * time.Millisecond
				} else {
					p.Limits.Request = 500 * time.Millisecond
				}
				certify(t, p, "shop.test")
				dialable(t, p, ruled(at, api.ProtocolHTTPS, &api.Rule{Host: "shop.test", Path: "/"}, target))
				if got := c.stop(t, at); got != c.want {
					t.Errorf("answered by %q, want %q", got, c.want)
				}
				if c.task {
					<-left
				}
			})
		}
	}
}

// deadlines counts the read deadlines that are set.
type deadlines struct {
	http.ResponseWriter
	set int
}

func (d *deadlines) SetReadDeadline(time.Time) error { d.set++; return nil }

// A body may be read after its handler has returned. Then net/http panics if the response is used.
func TestABodyIsLateAfterItsHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, ended := range []bool{false, true} {
			w := &deadlines{}
			late := make(chan error, 1)
			s := newStream(w, &Limits{Body: time.Second}, func(why error) { late <- why })
			from, to := io.Pipe()
			go func() { _, _ = s.upload(from).Read(make([]byte, 1)) }()
			if ended {
				s.end()
			}
			if why := <-late; !errors.Is(why, errSlow) {
				t.Errorf("canceled by %v", why)
			}
			to.Close()
			synctest.Wait()
			if (w.set == 0) != ended {
				t.Errorf("ended: %v, %d deadlines are set", ended, w.set)
			}
		}
	})
}

// A client that doesn't read its response loses its connection, or the stream, and holds no task any longer.
func TestUnreadResponses(t *testing.T) {
	p, at := start(t), free(t)
	p.Limits.Unread = 500 * time.Millisecond
	left := make(chan bool)
	endless := func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			return
		}
		for some := make([]byte, 64<<10); r.Context().Err() == nil; {
			if _, err := w.Write(some); err != nil {
				break
			}
		}
		left <- true
	}
	_, two := task(t, "two", endless)
	old := httptest.NewServer(http.HandlerFunc(endless))
	defer old.Close()
	one := &api.Target{TaskId: "s/one#1", Address: old.Listener.Addr().String()}
	certify(t, p, "shop.test")
	for _, target := range []*api.Target{one, two} {
		dialable(t, p, ruled(at, api.ProtocolHTTPS, &api.Rule{Host: "shop.test", Path: "/"}, target))
		c, err := tls.Dial("tcp", at, &tls.Config{ServerName: "shop.test", InsecureSkipVerify: true})
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(c, "POST / HTTP/1.1\r\nHost: shop.test\r\nContent-Length: 0\r\n\r\n")
		<-left
		c.Close()

		stalled := dial2(t, at)
		_ = stalled.ask(1, "POST", true)
		<-left
		if got := stalled.ended(1); got != "200 reset" {
			t.Errorf("%s: the stream ended by %q", target.TaskId, got)
		}
		stalled.Conn.Close()
	}
}
