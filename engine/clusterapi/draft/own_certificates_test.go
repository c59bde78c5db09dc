package draft

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/state"
)

func newPairFiles(t *testing.T) (chain, key []byte) {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{DNSNames: []string{"*.a.test"}, NotAfter: time.Now().AddDate(1, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	return (&certs.Pair{Chain: [][]byte{der}, Key: keyDER}).Files()
}

// routedDraft returns the draft of a stack whose secrets come from files, with a route for each host name.
func (h *history) routedDraft(tls string, chain, key []byte, label string, hosts ...string) (*Draft, error) {
	web := &api.ServiceSpec{
		Name: "web", Mode: api.ModeReplicated, Replicas: 1, Update: &api.RolloutPolicy{},
		Task:  &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "web", Env: map[string]string{"LABEL": label}},
		Ports: []*api.PortSpec{{Target: 80, Protocol: api.ProtocolTCP, Mode: api.PortIngress}},
	}
	for _, host := range hosts {
		r := &api.RouteSpec{Host: host, Path: "/", Port: 80, Tls: tls}
		if tls == api.TLSSecret {
			r.Certificate, r.Key = "crt", "key"
		}
		web.Routes = append(web.Routes, r)
	}
	stack := &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{web}, Secrets: []*api.SecretSpec{
		{Name: "crt", Source: &api.SecretSource{File: "crt"}}, {Name: "key", Source: &api.SecretSource{File: "key"}},
	}}
	return h.b.complete(h.t.Context(), &Draft{
		Release:      &api.Release{Stack: "app", Spec: stack},
		givenSecrets: []*api.GivenSecret{{Name: "crt", Value: chain}, {Name: "key", Value: key}},
	})
}

func TestTheLastGoodPairOutlivesItsRelease(t *testing.T) {
	h := newHistory(t)
	oldChain, oldKey := newPairFiles(t)
	newChain, newKey := newPairFiles(t)
	requireServed := func(want []byte) {
		t.Helper()
		v := h.b.View()
		own := &certs.Own{View: v, Stack: "app", Open: h.b.Key.Open}
		for _, r := range v.Service("app/web").Spec.Routes {
			pair, _ := own.Served(r)
			require.NotNil(t, pair, r.Host)
			chain, _ := pair.Files()
			require.Equal(t, want, chain, r.Host)
		}
	}
	require.Empty(t, h.commit(h.routedDraft(api.TLSSecret, oldChain, oldKey, "", "x.a.test")).Warnings)
	d := h.commit(h.routedDraft(api.TLSSecret, newChain, oldKey, "", "x.a.test"))
	require.Contains(t, strings.Join(d.Warnings, "\n"), `where secret "key" is read from, and deploy the stack again`)
	for i := 0; h.b.View().Release("app", 1) != nil; i++ {
		h.commit(h.routedDraft(api.TLSSecret, newChain, oldKey, fmt.Sprint(i), "x.a.test"))
	}
	h.commit(h.routedDraft(api.TLSSecret, newChain, oldKey, "", "x.a.test", "y.a.test"))
	requireServed(oldChain)
	unchanged, err := h.routedDraft(api.TLSSecret, newChain, oldKey, "", "x.a.test", "y.a.test")
	require.NoError(t, err)
	require.Empty(t, unchanged.Changes)

	d = h.commit(h.routedDraft(api.TLSSecret, newChain, newKey, "", "x.a.test"))
	require.Nil(t, routesOf(d.Release.Spec)[0].LastGoodPair)
	requireServed(newChain)
}

func TestAnUnusablePairDoesNotReplaceAnIssuedCertificate(t *testing.T) {
	h := newHistory(t)
	chain, key := newPairFiles(t)
	_, otherKey := newPairFiles(t)
	h.commit(h.routedDraft(api.TLSInternal, chain, key, "", "x.a.test"))
	_, err := h.routedDraft(api.TLSSecret, chain, otherKey, "", "x.a.test")
	require.ErrorContains(t, err, `route "x.a.test" would stop working, as the key in secret "key" doesn't match`)
	h.commit(h.routedDraft(api.TLSSecret, chain, key, "", "x.a.test"))
}

func TestAWorkingRouteIsNotLeftToItsFirstCertificateInSilence(t *testing.T) {
	chain, key := newPairFiles(t)
	h := newHistory(t)
	h.commit(h.routedDraft(api.TLSPassthrough, chain, key, "", "x.a.test"))
	d := h.commit(h.routedDraft(api.TLSAcme, chain, key, "", "x.a.test", "new.a.test"))
	require.Len(t, d.risks, 1)
	require.ErrorContains(t, RefuseRisks(d.risks), "x.a.test would be down until the CA has issued")
	require.ErrorContains(t, RefuseRisks(d.risks), "--accept no-certificate")
	require.Empty(t, h.commit(h.routedDraft(api.TLSAcme, chain, key, "again", "x.a.test")).risks)
}

func TestOnlyAPlainRouteStaysPlainUntilItsFirstCertificate(t *testing.T) {
	chain, key := newPairFiles(t)
	h := newHistory(t)
	h.commit(h.routedDraft(api.TLSOff, chain, key, "", "x.a.test"))
	d := h.commit(h.routedDraft(api.TLSAcme, chain, key, "", "x.a.test", "y.a.test"))
	require.Empty(t, d.risks)
	routes := routesOf(d.Release.Spec)
	require.True(t, routes[0].HadNoTls)
	require.False(t, routes[1].HadNoTls, "a new route has never been plain")

	unchanged, err := h.routedDraft(api.TLSAcme, chain, key, "", "x.a.test", "y.a.test")
	require.NoError(t, err)
	require.Empty(t, unchanged.Changes)

	guarded := &api.RouteSpec{Host: "x.a.test", Path: "/", Tls: api.TLSAcme, Auth: "users"}
	require.False(t, mayStayPlain(routes, guarded), "its passwords would travel without TLS")
}

func TestARedirectedNameIsNotLeftToItsFirstCertificateInSilence(t *testing.T) {
	chain, key := newPairFiles(t)
	h := newHistory(t)
	h.commit(h.routedDraft(api.TLSOff, chain, key, "", "old.a.test"))
	old := h.b.View().Release("app", 1).Spec
	d, err := h.routedDraft(api.TLSAcme, chain, key, "", "new.a.test")
	require.NoError(t, err)
	require.Empty(t, d.risks)

	routesOf(d.Release.Spec)[0].RedirectFrom = []string{"old.a.test"}
	require.NoError(t, h.b.bridgeFirstCertificates(h.b.View(), old, d))
	require.ErrorContains(t, RefuseRisks(d.risks), "old.a.test would be down until the CA has issued")
}

func TestAPairStandsInUntilTheFirstCertificateArrives(t *testing.T) {
	chain, key := newPairFiles(t)
	pair, err := certs.ParsePair(chain, key)
	require.NoError(t, err)
	h := newHistory(t)
	h.commit(h.routedDraft(api.TLSSecret, chain, key, "", "x.a.test"))
	d := h.commit(h.routedDraft(api.TLSAcme, chain, key, "", "x.a.test", "new.a.test"))
	require.Empty(t, d.risks)

	v := h.b.View()
	require.Nil(t, v.Certificate("new.a.test"))
	standIn := v.Certificate("x.a.test")
	require.Equal(t, pair.Chain, standIn.GetChain())
	opened, err := h.b.Key.Open(state.CertificateKey("x.a.test"), standIn.Key)
	require.NoError(t, err)
	require.Equal(t, pair.Key, opened)

	unchanged, err := h.routedDraft(api.TLSAcme, chain, key, "", "x.a.test", "new.a.test")
	require.NoError(t, err)
	require.Empty(t, unchanged.Changes)
	require.Empty(t, unchanged.standIns)
}

func TestANewerPairReplacesAStandIn(t *testing.T) {
	h := newHistory(t)
	for range 2 {
		chain, key := newPairFiles(t)
		pair, err := certs.ParsePair(chain, key)
		require.NoError(t, err)
		h.commit(h.routedDraft(api.TLSSecret, chain, key, "", "x.a.test"))
		h.commit(h.routedDraft(api.TLSAcme, chain, key, "", "x.a.test"))
		require.Equal(t, pair.Chain, h.b.View().Certificate("x.a.test").GetChain())
	}
}
