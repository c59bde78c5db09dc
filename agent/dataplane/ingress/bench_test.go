package ingress

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync"
	"testing"

	"orch/agent/dataplane/accesslog"
	"orch/engine/api"
)

// answering starts a task that gives the same small answer to every request.
func answering(b *testing.B) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	var work sync.WaitGroup
	work.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			work.Go(func() {
				defer c.Close()
				body := 0
				for in := bufio.NewReader(c); ; {
					line, err := in.ReadSlice('\n')
					if err != nil {
						return
					}
					if string(line) == "Content-Length: 2\r\n" {
						body = 2
					}
					if len(line) == 2 {
						_, _ = in.Discard(body)
						if _, err := c.Write([]byte("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")); err != nil {
							return
						}
					}
				}
			})
		}
	})
	b.Cleanup(func() { l.Close() })
	return l.Addr().String()
}

// BenchmarkRequests sends small requests by each protocol, on sixteen connections that stay open.
// The client and the task are included. "mirrored" copies one in ten to another task; "routed" goes by a rule, and
// "logged" is in the access log, too.
func BenchmarkRequests(b *testing.B) {
	const get, post = "GET / HTTP/1.1\r\nHost: x\r\n\r\n", "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\nhi"
	for _, c := range []struct {
		name, protocol, ask string
		mirror              uint32
		rule                *api.Rule
	}{
		{"tcp", "tcp", get, 0, nil}, {"http", "http", get, 0, nil}, {"post", "http", post, 0, nil},
		{"mirrored", "http", get, 10, nil}, {"routed", "http", get, 0, &api.Rule{Host: "x", Path: "/"}},
		{"logged", "http", get, 0, &api.Rule{Host: "x", Path: "/", AccessLog: 100}},
	} {
		b.Run(c.name, func(b *testing.B) {
			p, at := start(b), free(b)
			log := accesslog.New(&accesslog.File{Path: filepath.Join(b.TempDir(), "log")})
			p.LogAccess = log.Add
			var logging sync.WaitGroup
			logging.Go(func() { log.Run(b.Context()) })
			b.Cleanup(logging.Wait) // before its folder is removed
			r := on(at, to(answering(b))...)
			r.Protocol, r.Rule = c.protocol, c.rule
			if c.mirror > 0 {
				dark := to(answering(b))[0]
				dark.Fresh = true
				r.Steered, r.MirrorPercent, r.Targets = true, c.mirror, append(r.Targets, dark)
			}
			dialable(b, p, r)
			const clients = 16
			ask := c.ask
			var work sync.WaitGroup
			b.ResetTimer()
			for range clients {
				work.Go(func() {
					c, err := net.Dial("tcp", at)
					if err != nil {
						b.Error(err)
						return
					}
					defer c.Close()
					in := bufio.NewReader(c)
					for range b.N/clients + 1 {
						_, err := c.Write([]byte(ask))
						if err == nil {
							var a *http.Response
							if a, err = http.ReadResponse(in, nil); err == nil {
								_, err = in.Discard(2)
								_ = a
							}
						}
						if err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			work.Wait()
		})
	}
}

// BenchmarkConnections opens HTTPS connections for one request each. "beside" has rules on the port by which tasks
// terminate TLS or clients need a certificate, but for other host names.
func BenchmarkConnections(b *testing.B) {
	ca, _ := clientCA(b)
	for _, c := range []struct {
		name   string
		beside []*api.Rule
	}{{"alone", nil}, {"beside", []*api.Rule{
		{Host: "own.test", Path: "/", Passthrough: true}, certified("admin.test", "/", ca),
	}}} {
		b.Run(c.name, func(b *testing.B) {
			p, at := start(b), free(b)
			roots := certify(b, p, "shop.test")
			rows := []*api.Route{ruled(at, "https", &api.Rule{Host: "shop.test", Path: "/"}, to(answering(b))...)}
			for _, rule := range c.beside {
				rows = append(rows, ruled(at, "https", rule))
			}
			dialable(b, p, rows[0])
			p.Publish(rows)
			settings := &tls.Config{RootCAs: roots, ServerName: "shop.test"}
			b.ReportAllocs()
			for b.Loop() {
				c, err := tls.Dial("tcp", at, settings)
				if err != nil {
					b.Fatal(err)
				}
				_, _ = c.Write([]byte("GET / HTTP/1.1\r\nHost: shop.test\r\n\r\n"))
				if a, err := newResponses(c)(); err != nil || a.StatusCode != http.StatusOK {
					b.Fatal(a, err)
				}
				c.Close()
			}
		})
	}
}

// BenchmarkTranslation sends requests by HTTP/2 to a task that only speaks HTTP/1. Client and task are included.
func BenchmarkTranslation(b *testing.B) {
	for name, body := range map[string]string{"body": "ok", "empty": ""} {
		b.Run(name, func(b *testing.B) {
			old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				_, _ = io.WriteString(w, body)
			}))
			defer old.Close()
			p, at := start(b), free(b)
			roots, rule := certify(b, p, "shop.test"), &api.Rule{Host: "shop.test", Path: "/"}
			dialable(b, p, ruled(at, api.ProtocolHTTPS, rule, to(old.Listener.Addr().String())...))
			c := browser(b, at, roots, true)
			for b.Loop() {
				a, err := c.Get("https://shop.test/")
				if err != nil {
					b.Fatal(err)
				}
				_, _ = io.Copy(io.Discard, a.Body)
				a.Body.Close()
			}
		})
	}
}
