package ingress

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"orch/engine/api"
)

// exchangeCase is an exchange between a client and a task, as described in testdata/exchanges.txt.
type exchangeCase struct {
	name               string
	client, task, late string
	reads, want        string
	closes             bool
	reused, failed     bool
	nginx, haproxy     string
}

// long expands what is too long to write in the file.
var long = strings.NewReplacer("{63 kB}", strings.Repeat("x", 63000), "{70 kB}", strings.Repeat("x", 70000))

func exchangeCases(t testing.TB) (all []exchangeCase) {
	text, err := os.ReadFile("testdata/exchanges.txt")
	if err != nil {
		t.Fatal(err)
	}
	var c *exchangeCase
	for n, line := range strings.Split(string(text), "\n") {
		key, value, _ := strings.Cut(line, " ")
		if key == "==" {
			all = append(all, exchangeCase{name: value})
			c = &all[len(all)-1]
		}
		if key == "" || key[0] == '#' || key == "==" {
			continue
		}
		value, err := strconv.Unquote(`"` + strings.ReplaceAll(strings.TrimLeft(value, " "), `"`, `\"`) + `"`)
		if err != nil {
			t.Fatalf("line %d: %v", n+1, err)
		}
		value = long.Replace(value)
		texts := map[string]*string{
			"client": &c.client, "task": &c.task, "late": &c.late, "reads": &c.reads, "want": &c.want,
			"nginx": &c.nginx, "haproxy": &c.haproxy,
		}
		flags := map[string]*bool{"closes": &c.closes, "reused": &c.reused, "failed": &c.failed}
		switch {
		case texts[key] != nil:
			*texts[key] += value
		case flags[key] != nil:
			*flags[key] = true
		default:
			t.Fatalf("line %d: %q is unknown", n+1, key)
		}
	}
	return all
}

// scripted is a task that answers /next with "next", and everything else as in a case.
type scripted struct {
	exchangeCase
	net.Listener
	asked chan received // the requests, in order
	later chan bool     // a value makes it send the late bytes; it returns one once they are sent
}

// received is a request as it arrived, and the number of its connection.
type received struct {
	conn int
	raw  string
}

func newScripted(t testing.TB, c exchangeCase) *scripted {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	s := &scripted{exchangeCase: c, Listener: l, asked: make(chan received, 100), later: make(chan bool)}
	go func() { // ends with the listener
		for n := 1; ; n++ {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go s.serve(c, n)
		}
	}()
	return s
}

func (s *scripted) serve(c net.Conn, n int) {
	defer c.Close()
	var raw bytes.Buffer
	for in := bufio.NewReader(io.TeeReader(c, &raw)); ; {
		r, err := http.ReadRequest(in)
		if err == nil {
			_, err = io.Copy(io.Discard, r.Body)
		}
		if err != nil {
			return
		}
		s.asked <- received{n, string(raw.Next(raw.Len() - in.Buffered()))}
		if r.URL.Path == "/next" {
			_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nnext")
			continue
		}
		_, _ = io.WriteString(c, s.task)
		if s.late != "" {
			<-s.later
			_, _ = io.WriteString(c, s.late)
			s.later <- true
		}
		if s.closes {
			return
		}
	}
}

type dialer func(network, address string) (net.Conn, error)

// exchanged sends a client's bytes and returns the outcome: the status, the body if it is the
// task's, trailers, whether the body was cut, and whether the proxy closes the connection.
func exchanged(t testing.TB, dial dialer, at, ask string) string {
	t.Helper()
	c, err := dial("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	_, _ = io.WriteString(c, ask)
	in := bufio.NewReader(c)
	method, _, _ := strings.Cut(ask, " ")
	for {
		a, err := http.ReadResponse(in, &http.Request{Method: method})
		if err != nil {
			return "nothing"
		}
		if a.StatusCode >= 200 {
			return outcome(a)
		}
	}
}

func outcome(a *http.Response) string {
	defer a.Body.Close()
	text := fmt.Sprint(a.StatusCode)
	body, err := io.ReadAll(a.Body)
	if (a.StatusCode < 400 || a.StatusCode == 999) && len(body) > 0 {
		text += " " + string(body)
	}
	if err != nil {
		return text + ", cut"
	}
	for name := range a.Trailer {
		text += "; " + name + ": " + a.Trailer.Get(name)
	}
	if a.Close {
		text += " close"
	}
	return text
}

// All paths treat an exchange alike, whether the task is here or on another node.
func TestExchanges(t *testing.T) {
	other := newOtherNode(t)
	for _, c := range exchangeCases(t) {
		t.Run(c.name, func(t *testing.T) { newScripted(t, c).run(t, nil, api.ProtocolHTTP) })
		t.Run("by relay, "+c.name, func(t *testing.T) { newScripted(t, c).run(t, other, api.ProtocolHTTP) })
		t.Run("by TLS, "+c.name, func(t *testing.T) { newScripted(t, c).run(t, nil, api.ProtocolHTTPS) })
		if c.client == "" {
			t.Run("by HTTP/2, "+c.name, func(t *testing.T) { newScripted(t, c).run2(t) })
		}
	}
}

func (s *scripted) run(t *testing.T, by *otherNode, protocol string) {
	p, at := start(t), free(t)
	target := &api.Target{TaskId: "s/web.1#1", Address: s.Addr().String(), Version: "v"}
	arrived := func() {}
	if by != nil {
		p.Dial, target = by.dial, by.target(target)
		arrived = func() { by.awaitData(t) }
	}
	switch {
	case s.impatient():
		p.Limits = Limits{Silence: time.Millisecond, Head: time.Millisecond}
	case strings.HasPrefix(s.want, "408"):
		p.Limits = Limits{Body: time.Millisecond}
	}
	r := onHTTP(at, target)
	r.Service, r.Protocol = "s/web", protocol
	dial := dialer(net.Dial)
	if protocol == api.ProtocolHTTPS {
		roots := certify(t, p, "shop.test")
		dial = func(network, address string) (net.Conn, error) {
			return tls.Dial(network, address, &tls.Config{RootCAs: roots, ServerName: "shop.test"})
		}
	}
	dialable(t, p, r)
	s.check(t, p, dial, at, arrived)
}

// impatient reports whether the case is about a time limit of the task.
func (s *scripted) impatient() bool { return strings.HasPrefix(s.want, "504") }

// run2 uses a client that speaks HTTP/2, which the task doesn't.
func (s *scripted) run2(t *testing.T) {
	p, at := start(t), free(t)
	if s.impatient() {
		p.Limits = Limits{Silence: time.Millisecond, Head: time.Millisecond}
	}
	dialable(t, p, onHTTP(at, &api.Target{TaskId: "s/web.1#1", Address: s.Addr().String()}))
	a, err := over2(t).Get("http://" + at + "/x")
	if err != nil {
		if !strings.HasSuffix(s.want, ", cut") { // the stream may be reset before its head is sent
			t.Error(err)
		}
		return
	}
	if got := outcome(a); got != strings.TrimSuffix(s.want, " close") {
		t.Errorf("the client got %q, want %q", got, s.want)
	}
}

func (s *scripted) check(t *testing.T, p *Publisher, dial dialer, at string, arrived func()) {
	ask := s.client
	if ask == "" {
		ask = "GET /x HTTP/1.1\r\nHost: shop\r\n\r\n"
	}
	if got := exchanged(t, dial, at, ask); got != s.want {
		t.Errorf("the client got %q, want %q", got, s.want)
	}
	for p.InFlight(map[string]bool{"s/web.1#1": true})["s/web.1#1"] > 0 && t.Context().Err() == nil {
	}
	if s.late != "" {
		s.later <- true
		<-s.later
		arrived()
	}
	count := traffic(p, "v", false)
	if (count.Failures > 0) != s.failed {
		t.Errorf("%d requests and %d failures are counted", count.Requests, count.Failures)
	}
	if got := entriesOf(p, "v"); got.open > 0 || (got.failed > 0) != s.failed {
		t.Errorf("the ledger has %+v", got)
	}
	last := 0
	for len(s.asked) > 0 {
		r := <-s.asked
		last = r.conn
		if s.reads != "" && !strings.Contains(unforwarded(r.raw), s.reads) {
			t.Errorf("the task got %q, want %q", r.raw, s.reads)
		}
	}
	if s.impatient() {
		return // the limits would also apply to the next client
	}
	if got := exchanged(t, dial, at, "GET /next HTTP/1.1\r\nHost: shop\r\n\r\n"); got != "200 next" {
		t.Fatalf("the next client got %q", got)
	}
	if next := <-s.asked; (next.conn == last) != s.reused {
		t.Errorf("connection %d to the task, then %d", last, next.conn)
	}
}

// unforwarded returns a request without the fields that the proxy adds.
func unforwarded(raw string) string {
	added := func(line string) bool { return strings.HasPrefix(line, "X-Forwarded-") }
	return strings.Join(slices.DeleteFunc(strings.SplitAfter(raw, "\r\n"), added), "")
}
