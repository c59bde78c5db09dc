package ingress

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

// traffic returns the requests of the last minute to a version of s/web, or the copied ones.
func traffic(p *Publisher, version string, copied bool) *api.TrafficCount {
	return p.Traffic(&api.TrafficQuery{
		Service: "s/web", Version: version, Mirrored: copied, Window: durationpb.New(time.Minute),
	})
}

// awaitCopies returns the counts of the dark version once so many copies were counted.
func awaitCopies(t testing.TB, p *Publisher, n uint64) *api.TrafficCount {
	t.Helper()
	for {
		got := traffic(p, "dark", true)
		if got.Requests+got.Dropped+got.TooLarge >= n {
			return got
		}
		if t.Context().Err() != nil {
			t.Fatalf("only %v", got)
		}
	}
}

// recorder is a task that records the requests it gets.
type recorder struct {
	copies, others atomic.Int32
	seen           chan string
}

func (r *recorder) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	if q.Method == "PRI" { // it is being asked whether it speaks HTTP/2
		return
	}
	body, _ := io.ReadAll(q.Body)
	if q.Header.Get(copyMark) == "true" {
		r.copies.Add(1)
	} else {
		r.others.Add(1)
	}
	if r.seen != nil {
		r.seen <- fmt.Sprintf("%s %s %s %s %s", q.Method, q.RequestURI, q.Host, q.Header.Get("X-Forwarded-For"), body)
	}
	fmt.Fprintf(w, "hello")
}

// served starts a task of a version that speaks HTTP/1, and HTTP/2 if so.
func served(t testing.TB, version string, http2 bool, h http.Handler) *api.Target {
	s := httptest.NewUnstartedServer(h)
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetHTTP1(true)
	s.Config.Protocols.SetUnencryptedHTTP2(http2)
	s.Start()
	t.Cleanup(s.Close)
	return &api.Target{
		TaskId: "s/web." + version + "#1", Address: s.Listener.Addr().String(), Version: version,
		Fresh: version == "dark",
	}
}

// mirrored returns a route that mirrors requests to the dark one of two versions.
func mirrored(at string, percent uint32, targets ...*api.Target) *api.Route {
	r := onHTTP(at, targets...)
	r.Service, r.Steered, r.MirrorPercent = "s/web", true, percent
	return r
}

// The dark version gets a copy of its share of the requests, and the clients the other version's responses,
// by each protocol, and on other nodes.
func TestMirroredRequests(t *testing.T) {
	other := newOtherNode(t)
	for name, c := range map[string]struct {
		client               *http.Client
		liveHTTP2, darkHTTP2 bool
		relayed              bool
	}{
		"HTTP/1":                     {client: http.DefaultClient},
		"HTTP/1, other node":         {client: http.DefaultClient, relayed: true},
		"HTTP/2":                     {client: over2(t), liveHTTP2: true, darkHTTP2: true},
		"HTTP/2, other node":         {client: over2(t), liveHTTP2: true, darkHTTP2: true, relayed: true},
		"HTTP/2 to HTTP/1":           {client: over2(t)},
		"HTTP/2, dark one by HTTP/1": {client: over2(t), liveHTTP2: true},
	} {
		t.Run(name, func(t *testing.T) {
			p, at := start(t), free(t)
			live, dark := new(recorder), new(recorder)
			a, b := served(t, "live", c.liveHTTP2, live), served(t, "dark", c.darkHTTP2, dark)
			if c.relayed {
				p.Dial = other.dial
				b = other.target(b)
				b.Fresh = true
			}
			dialable(t, p, mirrored(at, 30, a, b))
			for range 100 {
				r, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+at, nil)
				if err != nil {
					t.Fatal(err)
				}
				r.Header.Set(copyMark, "true") // only the ingress may set it
				answer, err := c.client.Do(r)
				if err != nil {
					t.Fatal(err)
				}
				if text := outcome(answer); text != "200 hello" {
					t.Fatalf("the client got %q", text)
				}
			}
			got := awaitCopies(t, p, 30)
			if got.Requests != 30 || got.Failures > 0 || dark.copies.Load() != 30 || dark.others.Load() > 0 {
				t.Errorf("dark: %v; %d copies, %d others", got, dark.copies.Load(), dark.others.Load())
			}
			if live.copies.Load() > 0 || live.others.Load() != 100 {
				t.Errorf("live: %d copies, %d others", live.copies.Load(), live.others.Load())
			}
			all, same := traffic(p, "live", false).Requests, traffic(p, "live", true).Requests
			if all != 100 || same != 30 {
				t.Errorf("live: %d requests, of which %d were copied", all, same)
			}
			if n := traffic(p, "dark", false).Requests; n > 0 {
				t.Errorf("%d copies count as requests", n)
			}
		})
	}
}

// Copies have the body of their request, however it was sent. Other methods than the safe ones are
// mirrored on request.
func TestMirroredBodies(t *testing.T) {
	large := strings.Repeat("x", 100_000)
	for name, client := range map[string]*http.Client{"HTTP/1": http.DefaultClient, "HTTP/2": over2(t)} {
		for _, http2 := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, tasks speak HTTP/2: %v", name, http2), func(t *testing.T) {
				p, at := start(t), free(t)
				live, dark := new(recorder), &recorder{seen: make(chan string, 10)}
				r := mirrored(at, 100, served(t, "live", http2, live), served(t, "dark", http2, dark))
				dialable(t, p, r)
				post := func(body io.Reader) {
					answer, err := client.Post("http://"+at+"/a?b=%zz", "text/plain", body)
					if err != nil {
						t.Fatal(err)
					}
					if text := outcome(answer); text != "200 hello" {
						t.Fatalf("the client got %q", text)
					}
				}
				post(strings.NewReader("not mirrored"))
				r.MirrorMethods = []string{"POST"}
				p.Publish([]*api.Route{r})
				for _, body := range []string{"", "hi", large} {
					want := "POST /a?b=%zz " + at + " 127.0.0.1 " + body
					post(strings.NewReader(body))
					if got := <-dark.seen; got != want {
						t.Errorf("got %.100q, want %.100q", got, want)
					}
					post(io.MultiReader(strings.NewReader(body))) // of unknown length
					if got := <-dark.seen; got != want {
						t.Errorf("got %.100q, want %.100q", got, want)
					}
				}
				post(strings.NewReader(strings.Repeat(large, 3)))
				post(io.MultiReader(strings.NewReader(strings.Repeat(large, 3))))
				if got := awaitCopies(t, p, 8); got.Requests != 6 || got.TooLarge != 2 || got.Failures > 0 {
					t.Errorf("got %v", got)
				}
			})
		}
	}
}

// A version that never answers costs a limited number of copies. Those without an answer in time have failed.
func TestSlowMirror(t *testing.T) {
	p, at := start(t), free(t)
	p.Limits.Copy = time.Hour
	over := make(chan bool)
	slow := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-over })
	r := mirrored(at, 100, served(t, "live", false, new(recorder)), served(t, "dark", false, slow))
	defer close(over)
	dialable(t, p, r)
	for range maxCopies + 50 {
		if status, _ := fetch(t, http.DefaultClient, "GET", "http://"+at, ""); status != 200 {
			t.Fatalf("status %d", status)
		}
	}
	if got := awaitCopies(t, p, 50); got.Dropped != 50 || got.Requests > 0 {
		t.Errorf("got %v", got)
	}
}

func TestMirrorsThatFail(t *testing.T) {
	for name, h := range map[string]http.HandlerFunc{
		"unreachable": nil,
		"silent":      func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"aborts":      func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"status":      func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(500) },
		"cut": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "10")
			_, _ = w.Write([]byte("five!"))
		},
	} {
		for _, client := range []*http.Client{http.DefaultClient, over2(t)} {
			t.Run(name, func(t *testing.T) {
				p, at := start(t), free(t)
				dark := served(t, "dark", true, h)
				switch name {
				case "unreachable":
					dark.Address = free(t)
				case "silent":
					p.Limits.Copy = time.Millisecond
				}
				dialable(t, p, mirrored(at, 100, served(t, "live", true, new(recorder)), dark))
				if status, _ := fetch(t, client, "GET", "http://"+at, ""); status != 200 {
					t.Errorf("status %d", status)
				}
				awaitCopies(t, p, 1)
				for traffic(p, "dark", true).Failures != 1 {
					if t.Context().Err() != nil {
						t.Fatal("it doesn't count as failed")
					}
				}
			})
		}
	}
}

// The task may have acted on a POST before its connection broke, even on one without a body.
func TestAMirroredPostIsNotSentTwice(t *testing.T) {
	for name, client := range map[string]*http.Client{"HTTP/1": http.DefaultClient, "HTTP/2": over2(t)} {
		t.Run(name, func(t *testing.T) {
			var posts atomic.Int32
			dark := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPost && posts.Add(1)%2 == 0 {
					panic(http.ErrAbortHandler) // on the connection that the previous copy has left open
				}
			})
			p, at := start(t), free(t)
			route := mirrored(at, 100, served(t, "live", true, new(recorder)), served(t, "dark", false, dark))
			route.MirrorMethods = []string{http.MethodPost}
			dialable(t, p, route)
			const sent = 10
			for i := range uint64(sent) {
				response, err := client.Post("http://"+at, "", nil)
				if err != nil {
					t.Fatal(err)
				}
				outcome(response)
				awaitCopies(t, p, i+1)
			}
			if got := posts.Load(); got != sent {
				t.Errorf("the task got %d copies of %d requests", got, sent)
			}
		})
	}
}
