package ingress

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync"
	"testing"

	"orch/engine/api"
)

// besideALeaver calls ask for two clients, and returns the result of the second. If net/http offers the connection of
// the first for reuse before it has delivered the response, the second takes it, and the first leaves at that moment.
func besideALeaver(t *testing.T, ask func(context.Context) error) error {
	offered, sent, left := make(chan struct{}), make(chan struct{}), make(chan struct{})
	first, leave := context.WithCancel(t.Context())
	defer leave()
	go func() {
		defer close(left)
		_ = ask(httptrace.WithClientTrace(first, &httptrace.ClientTrace{PutIdleConn: func(error) {
			close(offered)
			<-sent
			leave()
			<-left
		}}))
	}()
	select {
	case <-offered:
	case <-left:
	}
	wrote := sync.OnceFunc(func() { close(sent) })
	return ask(httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{
		WroteRequest: func(httptrace.WroteRequestInfo) { wrote() },
	}))
}

func TestAClientThatLeavesFailsNoTranslatedRequest(t *testing.T) {
	for _, c := range []struct {
		method string
		status int
	}{{"POST", 200}, {"POST", 204}, {"GET", 304}, {"HEAD", 200}} {
		t.Run(fmt.Sprint(c.method, c.status), func(t *testing.T) {
			old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(c.status)
			}))
			defer old.Close()
			p := start(t)
			rule := &api.Rule{Host: "shop.test", Path: "/"}
			dialable(t, p, ruled(free(t), api.ProtocolHTTP, rule, to(old.Listener.Addr().String())...))
			f := (*p.portals.fronts.Load())[0]
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			kept := &pool{dial: f.reach}
			defer kept.close()
			two := newHTTP2(f, l, newTranslator(t.Context(), f, newMirror(kept)))
			defer two.end(t.Context())

			if err := besideALeaver(t, func(ctx context.Context) error {
				r := httptest.NewRequestWithContext(ctx, c.method, "/", strings.NewReader(""))
				r.Host = "shop.test"
				w := httptest.NewRecorder()
				if two.ServeHTTP(w, r); w.Code != c.status {
					return fmt.Errorf("status %d: %s", w.Code, w.Body)
				}
				return nil
			}); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestAClientThatLeavesFailsNoOtherAuthentication(t *testing.T) {
	sso := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer sso.Close()
	client := newAuthClient(nil)
	defer client.close()
	at := &url.URL{Scheme: "http", Host: sso.Listener.Addr().String()}
	if err := besideALeaver(t, func(ctx context.Context) error {
		return (&authCall{header: http.Header{}}).fetch(ctx, &client.outside, at, "")
	}); err != nil {
		t.Error(err)
	}
}
