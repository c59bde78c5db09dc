package ingress

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/emptypb"

	"orch/engine/api"
)

// over2 returns a client that speaks HTTP/2 without TLS.
func over2(t testing.TB) *http.Client {
	tr := &http.Transport{Protocols: new(http.Protocols)}
	tr.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(tr.CloseIdleConnections)
	return &http.Client{Transport: tr}
}

// HTTP/2 requests reach the task as unchanged as those of HTTP/1, whichever protocol the task
// speaks.
func TestHTTP2PassesTheSame(t *testing.T) {
	for _, supportsHTTP2 := range []bool{true, false} {
		p, at := start(t), free(t)
		var got *http.Request
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			got = r
			w.Header().Set("Trailer", "X-T")
			io.WriteString(w, "ok")
			w.Header().Set("X-T", "v")
		}))
		s.Config.Protocols = new(http.Protocols)
		s.Config.Protocols.SetHTTP1(!supportsHTTP2)
		s.Config.Protocols.SetUnencryptedHTTP2(supportsHTTP2)
		s.Start()
		defer s.Close()
		dialable(t, p, onHTTP(at, to(s.Listener.Addr().String())...))
		const target = "//a/../b%2fc?b=1;c=2&a=%&a=1+2&%zz=3"
		r, err := http.NewRequestWithContext(t.Context(), "POST", "http://"+at, io.MultiReader(strings.NewReader("hi")))
		if err != nil {
			t.Fatal(err)
		}
		r.URL.Opaque = "//" + at + target
		r.Header = http.Header{
			"X_forwarded_for": {"6.6.6.6"}, "X-Forwarded-For": {"6.6.6.6"}, "Content_length": {"5"}, "A": {"b"},
		}
		r.Trailer = http.Header{"Sum": {"1"}}
		answer, err := over2(t).Do(r)
		if err != nil {
			t.Fatal(err)
		}
		if text := outcome(answer); text != "200 ok; X-T: v" {
			t.Errorf("the client got %q", text)
		}
		h := got.Header
		if (got.ProtoMajor == 2) != supportsHTTP2 || got.RequestURI != target || got.Host != at ||
			got.Trailer.Get("Sum") != "1" || h.Get("A") != "b" ||
			strings.Join(h["X-Forwarded-For"], " ") != "127.0.0.1" ||
			len(h["X_forwarded_for"])+len(h["Content_length"]) > 0 {
			t.Errorf("the task got %s %q %v %v", got.Proto, got.RequestURI, h, got.Trailer)
		}
	}
}

// Failures of tasks have the same responses by HTTP/2.
func TestHTTP2Failures(t *testing.T) {
	abort := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	hang := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	for name, c := range map[string]struct {
		handler http.HandlerFunc
		want    int
		text    string
	}{
		"closed":      {abort, 502, `task "s/a#1" closed the stream without a response`},
		"silent":      {hang, 504, `task "s/a#1" did not answer in time`},
		"unreachable": {nil, 503, "no task of the service is ready"},
	} {
		t.Run(name, func(t *testing.T) {
			p, at := start(t), free(t)
			s, target := task(t, "a", c.handler)
			switch c.want {
			case 503:
				s.Close()
				p.Limits.Hold = time.Millisecond
			case 504:
				p.Limits.Silence = time.Millisecond
			}
			dialable(t, p, onHTTP(at, target))
			answer, err := over2(t).Get("http://" + at)
			if err != nil {
				t.Fatal(err)
			}
			defer answer.Body.Close()
			text, _ := io.ReadAll(answer.Body)
			if answer.StatusCode != c.want || string(text) != c.text+"\n" {
				t.Errorf("%d %q", answer.StatusCode, text)
			}
		})
	}
}

// gRPC clients get the status codes that gRPC defines.
func TestGRPC(t *testing.T) {
	abort := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	late := func(w http.ResponseWriter, r *http.Request) { // some servers reset the stream at the deadline
		within, _ := grpcTimeout(r.Header.Get("Grpc-Timeout"))
		deadline, cancel := context.WithTimeout(r.Context(), within)
		defer cancel()
		<-deadline.Done()
		abort(w, r)
	}
	midway := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/grpc+proto")
		_, _ = w.Write([]byte{0, 0, 0, 0, 0}) // an empty message
		_ = http.NewResponseController(w).Flush()
		abort(w, r)
	}
	for name, c := range map[string]struct {
		handler http.HandlerFunc
		within  string
		want    connect.Code
	}{
		"reset":                 {abort, "", connect.CodeUnavailable},
		"reset before deadline": {abort, "1H", connect.CodeUnavailable},
		"reset at deadline":     {late, "1m", connect.CodeDeadlineExceeded},
		"reset within a reply":  {midway, "", connect.CodeUnavailable},
		"no task":               {nil, "", connect.CodeUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			p, at := start(t), free(t)
			p.Limits.Hold = time.Millisecond
			var targets []*api.Target
			if c.handler != nil {
				_, a := task(t, "a", c.handler)
				targets = append(targets, a)
			}
			dialable(t, p, onHTTP(at, targets...))
			url := "http://" + at + "/s.S/Do"
			client := connect.NewClient[emptypb.Empty, emptypb.Empty](over2(t), url, connect.WithGRPC())
			r := connect.NewRequest(&emptypb.Empty{})
			r.Header().Set("Grpc-Timeout", c.within)
			if c.within == "" {
				r.Header().Del("Grpc-Timeout")
			}
			_, err := client.CallUnary(t.Context(), r)
			var failed *connect.Error
			if !errors.As(err, &failed) || failed.Code() != c.want {
				t.Errorf("%v", err)
			}
		})
	}
}

// Browsers send each cookie as a field of its own. Only the header's size is limited, as with HTTP/1.
func TestHTTP2AcceptsManyHeaderFields(t *testing.T) {
	p, at := start(t), free(t)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "ok") }))
	defer s.Close()
	dialable(t, p, onHTTP(at, to(s.Listener.Addr().String())...))
	r, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+at, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Cookie", strings.Repeat("a=1; ", http.DefaultMaxHeaderValueCount)+"b=2")
	answer, err := over2(t).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	if text := outcome(answer); text != "200 ok" {
		t.Errorf("the client got %q", text)
	}
}
