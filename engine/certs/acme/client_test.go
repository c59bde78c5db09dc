package acme

import (
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/certs/issuer"
	"orch/engine/security/ca"
)

// answers starts a CA whose every answer to a signed request is the same, and returns the cluster's account there.
func answers(t *testing.T, status int, header map[string]string, body string) (issuer.Account, *int) {
	requests := 0
	mux := http.NewServeMux()
	s := httptest.NewTLSServer(mux)
	t.Cleanup(s.Close)
	mux.HandleFunc("/directory", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"newNonce": "%[1]s/nonce", "newAccount": "%[1]s/any", "newOrder": "%[1]s/any"}`, s.URL)
	})
	mux.HandleFunc("/nonce", func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Replay-Nonce", "n") })
	mux.HandleFunc("/any", func(w http.ResponseWriter, _ *http.Request) {
		requests++
		for name, value := range header {
			w.Header().Set(name, value)
		}
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	})
	key, err := ca.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	return issuer.Account{Key: key, URL: s.URL + "/account", Directory: &api.AcmeDirectory{
		Url:   s.URL + "/directory",
		Roots: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})),
	}}, &requests
}

// What a CA says is passed on in its own words, with the pause that it asks for. Only refused nonces are retried.
func TestProblems(t *testing.T) {
	problem := func(kind, detail string) string {
		return fmt.Sprintf(`{"type": "urn:ietf:params:acme:error:%s", "detail": %q}`, kind, detail)
	}
	for name, tc := range map[string]struct {
		status   int
		header   map[string]string
		body     string
		want     certs.Problem
		requests int
	}{
		"rate limit": {429, map[string]string{"Retry-After": "7200"}, problem("rateLimited", "too many certificates"),
			certs.Problem{Reason: "too many certificates", RetryAfter: 2 * time.Hour}, 1},
		"rate limit without a time": {429, nil, problem("rateLimited", "too many"),
			certs.Problem{Reason: "too many", RetryAfter: time.Hour}, 1},
		"outage": {503, map[string]string{"Retry-After": "60"}, problem("serverInternal", "maintenance"),
			certs.Problem{Reason: "maintenance", RetryAfter: time.Minute}, 1},
		"refused name": {400, nil, problem("rejectedIdentifier", "shop.test is no public name"),
			certs.Problem{Reason: "shop.test is no public name"}, 1},
		"lost account": {400, nil, problem("accountDoesNotExist", "unknown account"),
			certs.Problem{Reason: "unknown account", NoAccount: true}, 1},
		"nonces": {400, map[string]string{"Replay-Nonce": "m"}, problem("badNonce", "used"),
			certs.Problem{Reason: "used"}, 1 + maxNonceRetries},
	} {
		a, requests := answers(t, tc.status, tc.header, tc.body)
		_, err := Client{}.Order(t.Context(), a, "shop.test", nil)
		var p *certs.Problem
		if !errors.As(err, &p) || *p != tc.want || *requests != tc.requests {
			t.Errorf("%s: %+v after %d requests, want %+v after %d", name, p, *requests, tc.want, tc.requests)
		}
	}
}

// A URL that isn't that of a CA, and one that nobody answers, are reported as that.
func TestNoCA(t *testing.T) {
	page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "<html>welcome</html>")
	}))
	defer page.Close()
	a, _ := answers(t, 200, nil, "")
	a.Directory.Roots = ""
	for url, want := range map[string]string{
		page.URL:                  "is this the URL of its ACME directory?",
		"https://127.0.0.1:1/any": "it can't be reached: ",
		a.Directory.Url:           "certificate signed by unknown authority",
	} {
		a.Directory.Url = url
		if _, err := (Client{}).Register(t.Context(), a, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", url, err, want)
		}
	}
	a.Directory.Roots = "nonsense"
	if _, err := (Client{}).Register(t.Context(), a, ""); err == nil || !strings.Contains(err.Error(), "root") {
		t.Errorf("invalid roots: %v", err)
	}
}
