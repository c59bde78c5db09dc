package draft

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/certs"
)

type testCertificate struct {
	*x509.Certificate
	key ed25519.PrivateKey
}

// issue returns a certificate that is valid between two offsets from now. Without an issuer, it is self-signed.
func issue(t *testing.T, issuer *testCertificate, name string, from, until time.Duration) *testCertificate {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{name},
		NotBefore: time.Now().Add(from), NotAfter: time.Now().Add(until),
	}
	if issuer == nil {
		issuer = &testCertificate{template, private}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, issuer.Certificate, public, issuer.key)
	require.NoError(t, err)
	parsed, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	return &testCertificate{parsed, private}
}

type pairFiles struct{ chain, key []byte }

// filesOf returns a chain in the given order, and the key of a certificate.
func filesOf(t *testing.T, leaf *testCertificate, chain ...*testCertificate) (files pairFiles) {
	key, err := x509.MarshalPKCS8PrivateKey(leaf.key)
	require.NoError(t, err)
	pair := &certs.Pair{Key: key}
	for _, c := range append(chain, leaf) { // the leaf comes last, which must make no difference
		pair.Chain = append(pair.Chain, c.Raw)
	}
	files.chain, files.key = pair.Files()
	return files
}

func TestAPairThatClientsRejectDoesNotReplaceAGoodOne(t *testing.T) {
	const host, year = "x.a.test", 365 * 24 * time.Hour
	root := issue(t, nil, "root", -year, year)
	middle := issue(t, root, "middle", -year, year)
	good := filesOf(t, issue(t, middle, host, -year, year), middle, root)
	renewed := filesOf(t, issue(t, middle, host, time.Minute, year), middle) // the CA's clock is ahead
	for fault, bad := range map[string]pairFiles{
		"doesn't cover x.a.test": filesOf(t, issue(t, middle, "other.test", -year, year), middle),
		"expired on":             filesOf(t, issue(t, middle, host, -year, -time.Hour), middle),
		"isn't valid before":     filesOf(t, issue(t, middle, host, time.Hour, year), middle),
		`lacks its intermediate`: filesOf(t, issue(t, middle, host, -year, year)),
	} {
		t.Run(fault, func(t *testing.T) {
			h := newHistory(t)
			deploy := func(tls string, chain, key []byte) (warnings string) {
				return strings.Join(h.commit(h.routedDraft(tls, chain, key, "", host)).Warnings, "\n")
			}
			deploy(api.TLSSecret, good.chain, good.key)

			warnings := deploy(api.TLSSecret, bad.chain, good.key)
			require.Contains(t, warnings, fault)
			require.Contains(t, warnings, `where secret "crt" is read from`)
			require.NotContains(t, warnings, `where secret "key" is read from`)

			_, err := h.routedDraft(api.TLSSecret, bad.chain, bad.key, "", host)
			require.ErrorContains(t, err, fault)
			require.ErrorContains(t, err, `where secret "crt" is read from`)
			require.ErrorContains(t, err, `first deploy the route with tls = "internal"`)
			deploy(api.TLSSecret, renewed.chain, renewed.key)

			// Whoever wants that pair gets it, and can deploy it again.
			deploy(api.TLSInternal, bad.chain, bad.key)
			deploy(api.TLSSecret, bad.chain, bad.key)
			h.commit(h.routedDraft(api.TLSSecret, bad.chain, bad.key, "changed", host))

			// Its repair only lacks the key.
			warnings = deploy(api.TLSSecret, good.chain, bad.key)
			require.Contains(t, warnings, "so the previous pair is still served")
			require.Contains(t, warnings, `where secret "key" is read from`)
			require.NotContains(t, warnings, `where secret "crt" is read from`)
			require.NotContains(t, warnings, "its certificate")
		})
	}
}

func TestPairsThatMayReplaceEachOther(t *testing.T) {
	const host, year = "x.a.test", 365 * 24 * time.Hour
	root := issue(t, nil, "root", -year, year)
	middle := issue(t, root, "middle", -year, year)
	h := newHistory(t)
	deploy := func(files pairFiles, hosts ...string) (warnings string) {
		t.Helper()
		return strings.Join(h.commit(h.routedDraft(api.TLSSecret, files.chain, files.key, "", hosts...)).Warnings, "\n")
	}
	// A CDN accepts other names.
	deploy(filesOf(t, issue(t, root, "origin.test", -year, year)), host)
	deploy(filesOf(t, issue(t, root, "origin.test", -year, year)), host)

	// An expired pair has nothing to lose, but only now is it known that an intermediate is missing.
	deploy(filesOf(t, issue(t, middle, host, -year, -time.Hour), middle), host)
	require.Contains(t, deploy(filesOf(t, issue(t, middle, host, -year, year)), host), "lacks its intermediate")

	// Clients have the root.
	deploy(filesOf(t, issue(t, root, host, -year, year), root), host)
	require.Empty(t, deploy(filesOf(t, issue(t, root, host, -year, year)), host))

	// The hostname changes with the certificate.
	require.Empty(t, deploy(filesOf(t, issue(t, root, "y.a.test", -year, year)), "y.a.test"))
}
