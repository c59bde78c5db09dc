package ingress

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// sniffedSite publishes a task as tcp, and returns the address. The task responds with as many bytes as it has got.
func sniffedSite(t *testing.T, p *Publisher, reach func(*api.Target) *api.Target) string {
	task := served(t, "v", false, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch r.URL.Path {
		case "/error":
			w.WriteHeader(http.StatusInternalServerError)
		case "/abort":
			panic(http.ErrAbortHandler)
		case "/hang":
			<-r.Context().Done()
		}
		_, _ = w.Write(body)
	}))
	return publishTCP(t, p, task, reach)
}

func publishTCP(t *testing.T, p *Publisher, task *api.Target, reach func(*api.Target) *api.Target) string {
	port := uint32(netip.MustParseAddrPort(task.Address).Port())
	target := reach(task)
	target.Version, target.Port = "v", port
	at := free(t)
	dialable(t, p, onHTTP(free(t))) // the publisher runs
	r := on(at, target)
	r.Service = "s/web"
	p.Publish([]*api.Route{r})
	return at
}

func directly(task *api.Target) *api.Target { return task }

func httpPortsOf(p *Publisher) []uint32 {
	return p.Traffic(&api.TrafficQuery{Service: "s/web"}).HttpPorts
}

func TestRequestsOnATCPPortAreEntered(t *testing.T) {
	there := newOtherNode(t)
	for name, reach := range map[string]func(*api.Target) *api.Target{"directly": directly, "relayed": there.target} {
		t.Run(name, func(t *testing.T) {
			p := start(t)
			p.Dial = there.dial
			at := sniffedSite(t, p, reach)
			require.Empty(t, httpPortsOf(p))
			c, err := net.Dial("tcp", at)
			require.NoError(t, err)
			defer c.Close()
			in := bufio.NewReader(c)
			bulk := strings.Repeat("HTTP/1.1 500 in a body\r\n", 200_000) // large enough to be spliced
			for _, x := range []struct{ path, body string }{{"/error", ""}, {"/", bulk}, {"/error", "x"}, {"/", ""}} {
				request, err := http.NewRequest(http.MethodPost, "http://a"+x.path, strings.NewReader(x.body))
				require.NoError(t, err)
				require.NoError(t, request.Write(c))
				response, err := http.ReadResponse(in, request)
				require.NoError(t, err)
				body, err := io.ReadAll(response.Body)
				require.NoError(t, err)
				require.True(t, string(body) == x.body, "the body has changed")
			}
			awaitEntries(t, p, "v", entries{served: 2, failed: 2})
			require.Len(t, httpPortsOf(p), 1)

			require.Equal(t, "nothing", exchanged(t, net.Dial, at, "GET /abort HTTP/1.1\r\nHost: a\r\n\r\n"))
			_, err = io.WriteString(c, "GET /hang HTTP/1.1\r\nHost: a\r\n\r\n")
			require.NoError(t, err)
			awaitEntries(t, p, "v", entries{served: 2, failed: 3, open: 1})
		})
	}
}

func TestRequestToAnotherProtocolIsNoFailure(t *testing.T) {
	p := start(t)
	at := publishTCP(t, p, to(echo(t, "a"))[0], directly)
	const request = "GET / HTTP/1.1\r\n\r\n"
	require.Equal(t, "a:"+request, ask(t, at, request))
	awaitEntries(t, p, "v", entries{served: 1})
	require.Empty(t, httpPortsOf(p))
}

func TestADrainAwaitsTheRequestsThatHadBegunOnATCPPort(t *testing.T) {
	bulk := strings.Repeat("x", 4<<20) // large enough to be spliced
	for name, parts := range map[string][2]string{
		"length":       {"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\na", "b"},
		"bulk":         {"HTTP/1.1 200 OK\r\nContent-Length: 4194305\r\n\r\na", bulk},
		"chunks":       {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n", "0\r\n\r\n"},
		"divided head": {"HTTP/1.1 200 OK\r\n", "Content-Length: 1\r\n\r\na"},
		"interim":      {"HTTP/1.1 100 Continue\r\n\r\n", "HTTP/1.1 204 No Content\r\n\r\n"},
	} {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			defer l.Close()
			p := start(t)
			target := to(l.Addr().String())[0]
			client, err := net.Dial("tcp", publishTCP(t, p, target, directly))
			require.NoError(t, err)
			defer client.Close()
			const request = "GET / HTTP/1.1\r\nHost: a\r\n\r\n"
			task, err := l.Accept()
			require.NoError(t, err)
			defer task.Close()
			pass := func(from, to net.Conn, text string) {
				go func() { _, _ = io.WriteString(from, text) }() // the read fails if this does
				_, err := io.ReadFull(to, make([]byte, len(text)))
				require.NoError(t, err)
			}
			awaited := func() uint32 { return p.AwaitRequests(map[string]bool{target.TaskId: true})[target.TaskId] }

			pass(client, task, request)
			pass(task, client, parts[0])
			require.EqualValues(t, 1, awaited())
			pass(task, client, parts[1])
			require.Zero(t, awaited())
			require.Len(t, p.IdleConnections(), 1, "its next request would go to another task")
		})
	}
}

func TestAKeptConnectionLeavesADrainingTask(t *testing.T) {
	there := newOtherNode(t)
	for name, reach := range map[string]func(*api.Target) *api.Target{"directly": directly, "relayed": there.target} {
		t.Run(name, func(t *testing.T) {
			p := start(t)
			p.Dial = there.dial
			task := func(version string) *api.Target {
				return served(t, version, false, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					body, _ := io.ReadAll(r.Body)
					_, _ = io.WriteString(w, version+" got "+string(body))
				}))
			}
			old := task("old")
			at := publishTCP(t, p, old, reach)
			c, err := net.Dial("tcp", at)
			require.NoError(t, err)
			defer c.Close()
			in := bufio.NewReader(c)
			post := func(text string) string {
				request, err := http.NewRequest(http.MethodPost, "http://a/", strings.NewReader(text))
				require.NoError(t, err)
				require.NoError(t, request.Write(c))
				response, err := http.ReadResponse(in, request)
				require.NoError(t, err)
				body, err := io.ReadAll(response.Body)
				require.NoError(t, err)
				return string(body)
			}
			require.Equal(t, "old got 1", post("1"))
			require.Empty(t, p.IdleConnections())

			draining := map[string]bool{reach(old).TaskId: true}
			next := on(at, task("new"))
			next.Service = "s/web"
			p.Publish([]*api.Route{next})
			require.Empty(t, p.AwaitRequests(draining))
			require.Equal(t, p.InFlight(draining), p.IdleConnections())
			require.Len(t, p.IdleConnections(), 1)

			require.Equal(t, "new got 2", post("2"))
			require.Equal(t, "new got 3", post("3"))
			require.Eventually(t, func() bool { return len(p.InFlight(draining)) == 0 }, time.Minute, time.Millisecond)
		})
	}
}

func TestSomeConnectionsNeverMove(t *testing.T) {
	for name, requests := range map[string]string{
		"pipelined": strings.Repeat("GET / HTTP/1.1\r\nHost: a\r\n\r\n", 2),
		"to close":  "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n",
		"HTTP/1.0":  "GET / HTTP/1.0\r\n\r\n",
	} {
		p := start(t)
		task := served(t, "v", false, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		c, err := net.Dial("tcp", publishTCP(t, p, task, directly))
		require.NoError(t, err)
		defer c.Close()
		_, err = io.WriteString(c, requests)
		require.NoError(t, err)
		_, err = http.ReadResponse(bufio.NewReader(c), nil)
		require.NoError(t, err)
		p.AwaitRequests(map[string]bool{task.TaskId: true})
		require.Empty(t, p.IdleConnections(), name)
	}
}

func TestAnIdleConnectionOutlastsItsDrainedTask(t *testing.T) {
	there := newOtherNode(t)
	for name, reach := range map[string]func(*api.Target) *api.Target{"directly": directly, "relayed": there.target} {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			defer l.Close()
			p := start(t)
			p.Dial = there.dial
			old := to(l.Addr().String())[0]
			at := publishTCP(t, p, old, reach)
			client, err := net.Dial("tcp", at)
			require.NoError(t, err)
			defer client.Close()
			in := bufio.NewReader(client)
			send := func() {
				_, err := io.WriteString(client, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
				require.NoError(t, err)
			}
			receive := func() int {
				response, err := http.ReadResponse(in, nil)
				require.NoError(t, err)
				return response.StatusCode
			}
			send()
			task, err := l.Accept()
			require.NoError(t, err)
			_, err = http.ReadRequest(bufio.NewReader(task))
			require.NoError(t, err)
			_, err = io.WriteString(task, "HTTP/1.1 204 No Content\r\n\r\n")
			require.NoError(t, err)
			require.Equal(t, http.StatusNoContent, receive())

			next := on(at, served(t, "new", false, http.NotFoundHandler()))
			next.Service = "s/web"
			p.Publish([]*api.Route{next})
			draining := map[string]bool{reach(old).TaskId: true}
			require.Empty(t, p.AwaitRequests(draining))
			require.Empty(t, p.AwaitRequests(nil), "it has drained, and is stopping")
			require.NoError(t, task.Close())
			require.Eventually(t, func() bool { return len(p.InFlight(draining)) == 0 }, time.Minute, time.Millisecond)
			send()
			require.Equal(t, http.StatusNotFound, receive())
		})
	}
}
