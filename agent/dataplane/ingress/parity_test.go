package ingress

import (
	"bufio"
	"compress/gzip"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	frames "golang.org/x/net/http2"
	"pgregory.net/rapid"

	"orch/agent/dataplane/accesslog"
	"orch/engine/api"
)

// The task, the client and the authentication service get the same in both protocols.
func TestProtocolsAgree(t *testing.T) {
	one, two := newWitness(t, false), newWitness(t, true)
	_, auth := task(t, "auth", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Remote-User", fmt.Sprintf("%q", r.Header))
		w.Header().Set("Set-Cookie", "session=1")
		w.Header()["Date"] = nil
		if r.Header.Get("X-Deny") != "" {
			http.Error(w, "log in", http.StatusUnauthorized)
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		rule, trusted := drawRule(t), drawSome(t, "proxies", []string{"127.0.0.0/8"}, 1)
		for _, w := range []*witness{one, two} {
			r := ruled(w.at, api.ProtocolHTTP, rule, w.target)
			r.AuthTargets = []*api.Target{auth}
			w.publisher.Publish([]*api.Route{r})
			w.publisher.proxies.set(trusted)
		}
		for range 5 {
			request := drawRequest(t)
			responses := drawResponses(t, request.get(":method"))
			want := one.observe(t, false, request, responses)
			require.Equal(t, want, one.observe(t, true, request, responses), "HTTP/2 to an HTTP/1 task")
			require.Equal(t, want, two.observe(t, true, request, responses), "HTTP/2 to an HTTP/2 task")
		}
	})
}

// Cases that the property has found.
func TestProtocolsAgreeOnResponses(t *testing.T) {
	one, two := newWitness(t, false), newWitness(t, true)
	request := message{Head: []string{":method: GET", ":scheme: http", ":authority: shop.test", ":path: /"}}
	for _, m := range []message{
		{Head: []string{":status: 200", "x-content-type-options: nosniff", "content-length: 6"}, Body: "<html>"},
		{Head: []string{":status: 200", "pragma: no-cache", "content-length: 0"}},
		{Head: []string{":status: 304", "content-length: 6"}},
		{Head: []string{":status: 204", "x-a: 1", "trailer: x-a"}},
		{Head: []string{":status: 200", "trailer: x-never, content-length"}, IsStreamed: true},
		{Head: []string{":status: 502", "x-orch-outcome: error x", "content-length: 0"}},
	} {
		want := one.observe(t, false, request, []message{m})
		require.Equal(t, want, one.observe(t, true, request, []message{m}))
		require.Equal(t, want, two.observe(t, true, request, []message{m}))
	}
}

func TestRulesReplaceClientFields(t *testing.T) {
	runOptions(t, option{
		name:  "request_headers",
		rules: []*api.Rule{{RequestHeaders: map[string]string{"X-Forwarded-Host": "set.test", "X-Forwarded-For": ""}}},
		task: func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, r.Header["X-Forwarded-For"], r.Header["X-Forwarded-Host"], r.Header["X-Forwarded-Proto"])
		},
		check: func(_ *testing.T, v *visitor) { v.get("/", "200 [] [set.test] [https]") },
	})
}

// Neither a part of a response nor its end waits for anything else.
func TestResponsesAreNotHeldBack(t *testing.T) {
	received := make(chan bool)
	runOptions(t, option{
		name: "by the rest of the body", rules: []*api.Rule{{}},
		task: func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Length", "2")
			_, _ = io.WriteString(w, "a")
			_ = http.NewResponseController(w).Flush()
			if r.Method == http.MethodGet { // not the check for HTTP/2
				<-received
			}
		},
		check: func(t *testing.T, v *visitor) {
			a, err := v.Do(v.request(http.MethodGet, "/", nil))
			require.NoError(t, err)
			defer a.Body.Close()
			_, err = io.ReadFull(a.Body, make([]byte, 1))
			received <- true
			require.NoError(t, err)
		},
	}, option{
		name: "by the rest of the request", rules: []*api.Rule{{}},
		task: func(w http.ResponseWriter, _ *http.Request) {
			_ = http.NewResponseController(w).EnableFullDuplex()
			w.Header().Set("Connection", "close")
			_, _ = io.WriteString(w, "enough")
		},
		check: func(_ *testing.T, v *visitor) {
			body, rest := io.Pipe()
			defer rest.Close()
			v.expect(v.request(http.MethodPost, "/", body), "200 enough")
		},
	})
}

// witness is a port with a task that records requests and sends given responses.
type witness struct {
	publisher *Publisher
	at        string
	target    *api.Target
	responses atomic.Pointer[[]message]
	requests  chan message
}

func newWitness(t *testing.T, hasHTTP2 bool) *witness {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	w := &witness{publisher: start(t), at: free(t), requests: make(chan message, 8)}
	w.target = &api.Target{TaskId: "s/web.1#1", Address: l.Addr().String()}
	w.publisher.LogAccess = func(*accesslog.Entry) {}
	dialable(t, w.publisher, onHTTP(w.at, w.target))
	go func() { // ends with the listener
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go w.serve(c, hasHTTP2)
		}
	}()
	return w
}

func (w *witness) serve(c net.Conn, hasHTTP2 bool) {
	defer c.Close()
	in := bufio.NewReader(c)
	var task speaker = &speaker1{in: in, out: c}
	if b, _ := in.Peek(len(frames.ClientPreface)); string(b) == frames.ClientPreface {
		if !hasHTTP2 {
			return
		}
		_, _ = in.Discard(len(b))
		task = newSpeaker2(in, c)
	}
	for {
		request, err := task.read()
		if errors.As(err, new(frames.StreamError)) {
			continue
		}
		if err != nil {
			return
		}
		w.requests <- request
		for _, m := range *w.responses.Load() {
			task.write(m)
		}
	}
}

// observe runs an exchange, and describes what the client and then the task got.
func (w *witness) observe(t require.TestingT, isHTTP2 bool, request message, responses []message) (got []string) {
	w.responses.Store(&responses)
	c, err := net.Dial("tcp", w.at)
	require.NoError(t, err)
	defer c.Close()
	_ = c.(*net.TCPConn).SetLinger(0) // or a long search would use up the ports
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	var client speaker = &speaker1{in: bufio.NewReader(c), out: c}
	if isHTTP2 {
		_, _ = io.WriteString(c, frames.ClientPreface)
		client = newSpeaker2(c, c)
	}
	client.write(request)
	for isFinal := false; !isFinal; {
		m, err := client.read()
		if err != nil {
			got = append(got, err.Error())
			break
		}
		got, isFinal = append(got, meaningOf(t, m)...), !m.isInformational()
	}
	for len(w.requests) > 0 {
		got = append(got, meaningOf(t, <-w.requests)...)
	}
	return got
}

// meaningOf describes a message without its framing, and without the order of different fields.
func meaningOf(t require.TestingT, m message) []string {
	body, status := []byte(m.Body), m.get(":status")
	if m.get("content-encoding") == "gzip" {
		r, err := gzip.NewReader(strings.NewReader(m.Body))
		require.NoError(t, err)
		body, err = io.ReadAll(r)
		require.NoError(t, err)
	}
	head := slices.DeleteFunc(m.Head, func(line string) bool {
		return slices.Contains([]string{":scheme", "connection", "transfer-encoding", "trailer"}, nameIn(line)) ||
			nameIn(line) == "content-length" && (status == "304" || status == "" && m.Body == "")
	})
	byName := func(a, b string) int { return strings.Compare(nameIn(a), nameIn(b)) }
	slices.SortStableFunc(head, byName)
	slices.SortStableFunc(m.Trailers, byName)
	// HTTP/2 may split cookies (RFC 9113, section 8.2.3).
	head = strings.Split(strings.ReplaceAll(strings.Join(head, "\n"), "a=1\ncookie: ", "a=1; "), "\n")
	return slices.Concat(head, []string{fmt.Sprintf("body %.60q %x", body, crc32.ChecksumIEEE(body))}, m.Trailers)
}

func nameIn(line string) string {
	name, _, _ := strings.Cut(line, ": ")
	return name
}
