package certs

import (
	"testing"
	"time"

	"orch/engine/api"
)

func TestANameUsesTheCertificateOfItsWildcard(t *testing.T) {
	const wildcard = "*.preview.test"
	issued := func(name string) *api.Certificate {
		return &api.Certificate{Name: name, Chain: [][]byte{{1}}, RenewsAt: at(time.Hour), ExpiresAt: at(time.Hour)}
	}
	for name, tc := range map[string]struct {
		host         string
		certificates []*api.Certificate
		uses         string
	}{
		"issued":     {"a.preview.test", []*api.Certificate{issued(wildcard)}, wildcard},
		"not issued": {"a.preview.test", []*api.Certificate{{Name: wildcard}}, "a.preview.test"},
		"has its own": {"a.preview.test",
			[]*api.Certificate{issued(wildcard), issued("a.preview.test")}, "a.preview.test"},
		"two labels": {"a.b.preview.test", []*api.Certificate{issued(wildcard)}, "a.b.preview.test"},
		"the domain": {"preview.test", []*api.Certificate{issued(wildcard)}, "preview.test"},
	} {
		v := world{
			tls: api.TLSAcme, name: wildcard, redirected: []string{tc.host}, certificates: tc.certificates,
		}.view(t)
		if got, ordered := NameFor(v, tc.host), Names(v)[tc.host] != ""; got != tc.uses || ordered != (got == tc.host) {
			t.Errorf("%s: it uses %s, want %s; a certificate is ordered: %t", name, got, tc.uses, ordered)
		}
		if tc.uses == wildcard && Statuses(v, start)[tc.host].GetState() != api.CertificateValid {
			t.Errorf("%s: its status is %v", name, Statuses(v, start)[tc.host])
		}
	}
}

func TestOnlyARoutedWildcardOfAPublicCAStandsInForAFirstCertificate(t *testing.T) {
	const wildcard = "*.preview.test"
	issued := []*api.Certificate{{Name: wildcard, Chain: [][]byte{{1}}, ExpiresAt: at(time.Hour)}}
	for tls, want := range map[string]bool{api.TLSAcme: true, api.TLSInternal: false, api.TLSOff: false} {
		v := world{tls: tls, name: wildcard, certificates: issued}.view(t)
		if got := HasValid(v, "a.preview.test", start); got != want {
			t.Errorf("the wildcard's route has tls = %q: got %t, want %t", tls, got, want)
		}
	}
}
