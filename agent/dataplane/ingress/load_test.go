package ingress

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// scaledSite is the service s/web, which has autoscale, behind a route for shop.test.
type scaledSite struct {
	*visitor
	p       *Publisher
	at      string
	route   *api.Route
	awaited chan []string // the result of Awaited after each change
}

// newScaledSite publishes a route that has no task yet. Only WakeHold can hold its HTTP requests.
func newScaledSite(t *testing.T, protocol string, rule *api.Rule, http2 bool, limits Limits) *scaledSite {
	limits.Hold = time.Nanosecond
	p, _ := logging(t, limits)
	s := &scaledSite{p: p, at: free(t), awaited: make(chan []string, 1<<16)}
	changed := make(chan struct{}, 1<<16)
	p.AwaitedChanged = func() { changed <- struct{}{} }
	go func() { // as the proxy's hub does
		for {
			select {
			case <-changed:
				s.awaited <- p.Awaited()
			case <-t.Context().Done():
				return
			}
		}
	}()
	if rule != nil {
		rule = proto.CloneOf(rule)
		rule.Host, rule.Path = "shop.test", cmp.Or(rule.Path, "/")
	}
	s.route = ruled(s.at, protocol, rule)
	s.visitor = &visitor{Client: browser(t, s.at, certify(t, p, "shop.test"), http2), t: t, http2: http2}
	dialable(t, p, onHTTP(free(t))) // the publisher runs; a connection to the site itself might count
	s.set(true)
	return s
}

// set publishes a new copy of the route, as the agent does.
func (s *scaledSite) set(asleep bool, targets ...*api.Target) {
	r := proto.CloneOf(s.route)
	r.Service, r.Targets = "s/web", targets
	r.Autoscaled = &api.Autoscaled{Service: "s/web", Asleep: asleep, Ignore: []string{"/app/health"}}
	s.p.Publish([]*api.Route{r})
}

// awaitLoad waits until a service has this load, as a request only ends after its response was sent.
func (s *scaledSite) awaitLoad(service, want string) {
	s.t.Helper()
	deadline := time.After(time.Minute)
	for tick := time.Tick(time.Millisecond); ; {
		got := "none"
		for _, l := range s.p.Load([]string{service}) {
			got = fmt.Sprintf("%d arrived, %d in flight, %d queued", l.Arrivals, l.InFlight, l.Queue)
		}
		if got == want {
			return
		}
		select {
		case <-tick:
		case <-deadline:
			s.t.Fatalf("the load on %s is %s, want %s", service, got, want)
		}
	}
}

// awaitWake waits until the publisher has announced that exactly these services have to wake.
func (s *scaledSite) awaitWake(want ...string) {
	s.t.Helper()
	for deadline := time.After(time.Minute); ; {
		select {
		case got := <-s.awaited:
			if fmt.Sprint(got) == fmt.Sprint(want) {
				return
			}
		case <-deadline:
			s.t.Fatalf("%v was never announced; now it is %v", want, s.p.Awaited())
		}
	}
}

// later sends a request, and returns a channel for its response's status and body, or its error.
func (s *scaledSite) later(r *http.Request) <-chan string {
	result := make(chan string, 1)
	go func() {
		a, err := s.Do(r)
		if err != nil {
			result <- err.Error()
			return
		}
		defer a.Body.Close()
		text, _ := io.ReadAll(a.Body)
		result <- fmt.Sprint(a.StatusCode, " ", string(text))
	}()
	return result
}

func returnsBody(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	fmt.Fprintf(w, "%s %s", r.RequestURI, body)
}

func TestRetriesAndCopiesDoNotCount(t *testing.T) {
	eachProtocol(t, func(t *testing.T, client2, task2 bool) {
		s := newScaledSite(t, api.ProtocolHTTPS, &api.Rule{}, client2, Limits{})
		s.route.Steered, s.route.MirrorPercent = true, 100
		h := http.HandlerFunc(returnsBody)
		s.set(false, to(free(t))[0], served(t, "live", task2, h), served(t, "dark", task2, h))
		for range 6 {
			s.get("/", "200 /")
		}
		s.awaitLoad("s/web", "6 arrived, 0 in flight, 0 queued") // although the connection is still open
		require.Empty(t, s.awaited)

		before := s.p.Load([]string{"s/web", "s/other"})
		s.p.Publish(nil)
		s.set(true)
		after := s.p.Load([]string{"s/web", "s/other"})
		require.Len(t, after, 1)
		require.True(t, proto.Equal(before[0], after[0]), "%v has become %v", before, after)
	})
}

func TestRefusedRequestsDoNotCount(t *testing.T) {
	for name, c := range map[string]struct {
		rule           *api.Rule
		method, target string
		want           string
	}{
		"allow":       {&api.Rule{Allow: []string{"10.0.0.0/8"}}, "GET", "/", "403"},
		"password":    {&api.Rule{Users: []string{""}}, "GET", "/app/health", "401"},
		"certificate": {&api.Rule{Certified: true}, "GET", "/", "403"},
		"redirect":    {&api.Rule{Redirect: "https://other.test"}, "GET", "/", "308"},
		"maintenance": {&api.Rule{Maintenance: &api.Maintenance{}}, "GET", "/", "503"},
		"preflight":   {&api.Rule{Cors: &api.Cors{Origins: []string{"*"}}}, "OPTIONS", "/", "204"},
		"denied":      {&api.Rule{ForwardAuth: authBy("/")}, "GET", "/", "401"},
		"balancer":    {&api.Rule{}, "GET", healthPath, "200 ok"},
	} {
		for _, http2 := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/", http2), func(t *testing.T) {
				s := newScaledSite(t, api.ProtocolHTTPS, c.rule, http2, Limits{})
				_, sso := task(t, "sso", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(401) })
				s.route.AuthTargets = []*api.Target{sso}
				s.set(true)
				s.expect(s.request(c.method, c.target, nil, "Origin: https://a.test",
					"Access-Control-Request-Method: PUT"), c.want)
				s.awaitLoad("s/web", "none")
				require.Empty(t, s.awaited)
			})
		}
	}
}

func TestIgnoredPaths(t *testing.T) {
	eachProtocol(t, func(t *testing.T, client2, task2 bool) {
		s := newScaledSite(t, api.ProtocolHTTPS, &api.Rule{Path: "/app", StripPath: true}, client2, Limits{})
		require.Equal(t, "asleep\n", s.get("/app/health", "200").text)
		s.expect(s.request(http.MethodHead, "/app/health", nil), "200").hasHeader(t, "Cache-Control", "no-store")

		s.set(false) // one that is held when the service goes to sleep doesn't wait for a task that nothing wakes
		held := s.later(s.request(http.MethodGet, "/app/health", nil))
		require.Eventually(t, func() (isHeld bool) {
			s.p.eachBackend(func(b *backend) {
				b.mu.Lock()
				defer b.mu.Unlock()
				isHeld = isHeld || b.waiting > 0
			})
			return isHeld
		}, time.Minute, time.Millisecond)
		s.set(true)
		require.Equal(t, "200 asleep\n", <-held)

		s.set(false, served(t, "v1", task2, http.HandlerFunc(returnsBody)))
		s.get("/app/health", "200 /health")
		s.awaitLoad("s/web", "none")
		s.get("/app/health?x", "200 /health?x")
		s.get("/app/app/health", "200 /app/health")
		s.expect(s.request(http.MethodPost, "/app/health", nil), "200 /health")
		s.awaitLoad("s/web", "3 arrived, 0 in flight, 0 queued")
	})
}

// An open stream isn't in the queue, and wakes a service that goes to sleep under it.
func TestOpenStreamsStayInFlight(t *testing.T) {
	eachProtocol(t, func(t *testing.T, client2, task2 bool) {
		s := newScaledSite(t, api.ProtocolHTTPS, &api.Rule{}, client2, Limits{})
		respond, finish := make(chan struct{}), make(chan struct{})
		target := served(t, "v1", task2, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			<-respond
			fmt.Fprint(w, "first")
			w.(http.Flusher).Flush()
			<-finish
		}))
		s.set(false, target)
		r := s.request(http.MethodGet, "/", nil)
		if client2 && task2 {
			r = s.request(http.MethodPost, "/", strings.NewReader("call"), "Content-Type: application/grpc")
		}
		result := s.later(r)
		s.awaitLoad("s/web", "1 arrived, 1 in flight, 1 queued")
		close(respond)
		s.awaitLoad("s/web", "1 arrived, 1 in flight, 0 queued")
		s.set(true, target)
		s.awaitWake("s/web")
		close(finish)
		require.Equal(t, "200 first", <-result)
		s.awaitWake()
		s.awaitLoad("s/web", "1 arrived, 0 in flight, 0 queued")
	})
}

func TestUpgradedConnectionsStayInFlight(t *testing.T) {
	s := newScaledSite(t, api.ProtocolHTTP, nil, false, Limits{})
	const switched = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"
	_, target := task(t, "web", func(w http.ResponseWriter, _ *http.Request) {
		c, _, _ := w.(http.Hijacker).Hijack()
		defer c.Close()
		fmt.Fprint(c, switched)
		_, _ = io.Copy(io.Discard, c)
	})
	s.set(false, target)
	c, in := opened(t, s.at, "GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	expect(t, in, switched)
	s.awaitLoad("s/web", "1 arrived, 1 in flight, 0 queued")
	c.Close()
	s.awaitLoad("s/web", "1 arrived, 0 in flight, 0 queued")
}

func TestTCPConnectionsCount(t *testing.T) {
	s := newScaledSite(t, api.ProtocolTCP, nil, false, Limits{})
	held, in := opened(t, s.at, "early")
	left, _ := opened(t, s.at, "")
	s.awaitWake("s/web")
	s.awaitLoad("s/web", "2 arrived, 2 in flight, 2 queued")
	left.Close()
	s.set(false, to(free(t), echo(t, "a"))...)
	s.awaitLoad("s/web", "2 arrived, 1 in flight, 0 queued")
	opened(t, s.at, "") // the event loops connect these, or retry them
	opened(t, s.at, "")
	s.awaitLoad("s/web", "4 arrived, 3 in flight, 0 queued")
	require.NoError(t, held.(*net.TCPConn).CloseWrite())
	expect(t, in, "a:early")
	require.Equal(t, "a:short", ask(t, s.at, "short"))
	s.awaitLoad("s/web", "5 arrived, 2 in flight, 0 queued")
}

func TestPassedThroughConnectionsCount(t *testing.T) {
	s := newScaledSite(t, api.ProtocolHTTPS, &api.Rule{Passthrough: true}, false, Limits{})
	hello := string(clientHello(t, &tls.Config{ServerName: "shop.test"}))
	c, in := opened(t, s.at, hello)
	s.awaitWake("s/web")
	s.set(false, to(echo(t, "a"))...)
	s.awaitLoad("s/web", "1 arrived, 1 in flight, 0 queued")
	require.NoError(t, c.(*net.TCPConn).CloseWrite())
	expect(t, in, "a:"+hello)
	s.awaitLoad("s/web", "1 arrived, 0 in flight, 0 queued")
}

func TestOtherServicesAreNotCounted(t *testing.T) {
	p, at := start(t), free(t)
	r := on(at, to(echo(t, "a"))...)
	r.Service = "s/web"
	dialable(t, p, r)
	require.Equal(t, "a:x", ask(t, at, "x"))
	require.Empty(t, p.Load([]string{"s/web"}))
}
