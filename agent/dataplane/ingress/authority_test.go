package ingress

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"orch/engine/api"
)

// Rules only see :path, so nothing else may change the path that a task gets.
func TestAuthorityHasNoPath(t *testing.T) {
	p, at := start(t), free(t)
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/" && r.URL.Path != "*" {
			t.Errorf("the task got %s", r.RequestURI)
		}
	}))
	defer s.Close()
	certify(t, p, "shop.test")
	target := &api.Target{TaskId: "s/one#1", Address: s.Listener.Addr().String()}
	dialable(t, p, ruled(at, api.ProtocolHTTPS, &api.Rule{Host: "shop.test", Path: "/"}, target))
	for request, want := range map[[2]string]string{
		{"shop.test:443", "/"}: "200", {"shop.test:443/admin", "/"}: "400", {"shop.test:1?", "/"}: "400",
		{"shop.test", "/ /admin"}: " reset", {"shop.test", "/? /admin"}: "400",
	} {
		c := dial2(t, at)
		if err := c.askFor(1, http.MethodGet, request[0], request[1], true); err != nil {
			t.Fatal(err)
		}
		if got := c.ended(1); got != want {
			t.Errorf("%q: got %s, want %s", request, got, want)
		}
	}
}
