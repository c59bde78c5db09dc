package acme

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/certs/acme/testca"
	"orch/engine/certs/issuer"
	"orch/engine/security/ca"
)

// A leader is lost after it has asked the CA to validate a challenge, before it could commit that. The next leader asks
// again while the validation is in progress, and that doesn't end the order.
func TestAcceptedTwice(t *testing.T) {
	for _, mode := range testca.Modes {
		t.Run(string(mode), func(t *testing.T) {
			release := make(chan struct{})
			node := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-release }))
			defer node.Close()
			authority, err := mode.Start(node.Listener.Addr().(*net.TCPAddr).Port, 1)
			if err != nil {
				t.Fatal(err)
			}
			defer authority.Close()
			defer close(release)
			a := issuer.Account{Directory: &api.AcmeDirectory{
				Url: authority.Directory, Roots: authority.Roots, KeyId: testca.KeyID, MacKey: []byte(testca.MACKey),
			}}
			if a.Key, err = ca.NewKey(); err != nil {
				t.Fatal(err)
			}
			var c Client
			if a.URL, err = c.Register(t.Context(), a, ""); err != nil {
				t.Fatal(err)
			}
			o, err := c.Order(t.Context(), a, "shop.example.com", []string{api.ChallengeHTTP})
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(c.Accept(t.Context(), a, o), c.Accept(t.Context(), a, o)); err != nil {
				t.Error(err)
			}
			if p, err := c.Complete(t.Context(), a, o, nil); err != nil || !p.Validating {
				t.Errorf("the order's progress is %+v, error %v", p, err)
			}
		})
	}
}

// scripted starts a CA with one order in states that neither Pebble nor Boulder can be held in. The order's
// authorization has the status names; its challenge has the JSON members before, and after once a client has responded
// to it. The response is refused, as Pebble does when another one came first (wfe/wfe.go, updateChallenge).
func scripted(t *testing.T, order, names, before, after string) (issuer.Account, *api.CertificateOrder) {
	a, _ := answers(t, http.StatusInternalServerError, nil, "")
	var responded atomic.Bool
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Replay-Nonce", "n")
		base, challenge := "https://"+r.Host, before
		if responded.Load() {
			challenge = after
		}
		switch body, _ := io.ReadAll(r.Body); {
		case r.URL.Path == "/directory":
			fmt.Fprintf(w, `{"newNonce": "%[1]s/nonce", "newAccount": "%[1]s/any", "newOrder": "%[1]s/any"}`, base)
		case r.URL.Path == "/order":
			fmt.Fprintf(w, `{"status": %q, "authorizations": ["%s/names"]}`, order, base)
		case r.URL.Path == "/names":
			fmt.Fprintf(w, `{"status": %q, "challenges": [{"type": "http-01", "url": "%s/challenge", %s}]}`,
				names, base, challenge)
		case strings.Contains(string(body), `"payload":"e30"`): // {}
			responded.Store(true)
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, `{"type": "urn:ietf:params:acme:error:malformed", "detail": "it has another status"}`)
		}
	}))
	t.Cleanup(s.Close)
	a.Directory = &api.AcmeDirectory{
		Url:   s.URL + "/directory",
		Roots: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})),
	}
	return a, &api.CertificateOrder{Url: s.URL + "/order", Token: "t", Challenge: api.ChallengeHTTP}
}

// A refused response is no error if the former leader's response arrived just before it.
func TestAcceptedMeanwhile(t *testing.T) {
	for status, want := range map[string]bool{"processing": true, "valid": true, "pending": false} {
		a, o := scripted(t, "pending", "pending", `"status": "pending"`, fmt.Sprintf(`"status": %q`, status))
		if err := (Client{}).Accept(t.Context(), a, o); (err == nil) != want {
			t.Errorf("a challenge that is %s: %v", status, err)
		}
	}
}

// A CA that retries adds an error to the challenge after each attempt, and keeps it processing until it gives up (RFC
// 8555, section 8.2).
func TestChallengeWithAnError(t *testing.T) {
	over := &certs.Problem{Reason: "timeout", EndsOrder: true, ChallengeFailed: true}
	for _, tc := range []struct {
		order, names, challenge string
		reason                  string
		problem                 *certs.Problem
	}{
		{"pending", "pending", "processing", "timeout", nil},
		{"pending", "valid", "valid", "", nil},
		{"pending", "pending", "pending", "", over},
		{"pending", "invalid", "invalid", "", over},
		{"invalid", "invalid", "invalid", "", over},
		{"invalid", "expired", "processing", "", over},
	} {
		a, o := scripted(t, tc.order, tc.names, fmt.Sprintf(`"status": %q, "error": {"detail": "timeout"}`,
			tc.challenge), "")
		progress, err := Client{}.Complete(t.Context(), a, o, nil)
		var p *certs.Problem
		if errors.As(err, &p); progress.Reason != tc.reason || (err == nil) != (tc.problem == nil) ||
			p != nil && *p != *tc.problem {
			t.Errorf("%+v: progress %+v, error %+v", tc, progress, p)
		}
	}
}
