package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type issued struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
	crt, keyPEM string
}

func block(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func issueFor(t *testing.T, name string, by *issued) *issued {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}}
	if by == nil {
		by = &issued{certificate: template, key: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, by.certificate, key.Public(), by.key)
	require.NoError(t, err)
	c, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	keyDER, err := x509.MarshalECPrivateKey(key)
	require.NoError(t, err)
	return &issued{c, key, block("CERTIFICATE", der), block("EC PRIVATE KEY", keyDER)}
}

func TestParsePair(t *testing.T) {
	root := issueFor(t, "root", nil)
	middle := issueFor(t, "middle", root)
	leaf, other := issueFor(t, "*.a.test", middle), issueFor(t, "*.a.test", middle)
	ordered := leaf.crt + middle.crt + root.crt
	combined := root.crt + leaf.keyPEM + leaf.crt + middle.crt
	for name, c := range map[string]struct {
		chain, key string
		want       error
	}{
		"in order":         {ordered, leaf.keyPEM, nil},
		"reversed":         {root.crt + middle.crt + leaf.crt, leaf.keyPEM, nil},
		"shuffled, twice":  {leaf.crt + root.crt + leaf.crt + middle.crt, leaf.keyPEM, nil},
		"combined":         {combined, combined, nil},
		"byte order mark":  {"\uFEFF" + ordered, "\uFEFF" + leaf.keyPEM, nil},
		"curve parameters": {ordered, block("EC PARAMETERS", []byte{1}) + leaf.keyPEM, nil},
		"another key":      {ordered, other.keyPEM, errMismatch},
		"swapped":          {leaf.keyPEM, ordered, errNoCertificate},
		"no key":           {ordered, ordered, errNoKey},
		"encrypted":        {ordered, block("ENCRYPTED PRIVATE KEY", []byte{1}), errEncryptedKey},
	} {
		pair, err := ParsePair([]byte(c.chain), []byte(c.key))
		require.Equal(t, c.want, err, name)
		if err == nil {
			chain, _ := pair.Files()
			require.Equal(t, ordered, string(chain), name)
		}
	}

	pair, err := ParsePair([]byte(ordered), []byte(leaf.keyPEM))
	require.NoError(t, err)
	for name, want := range map[string]bool{"*.a.test": true, "b.a.test": true, "a.test": false, "*.b.a.test": false} {
		require.Equal(t, want, pair.Covers(name), name)
	}
}

func TestAShortLivedCertificateIsNotAlwaysExpiring(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	for _, c := range []struct {
		daysOld, daysLeft int
		want              bool
	}{{300, 15, false}, {300, 13, true}, {4, 2, false}, {5, 1, true}} {
		leaf := &x509.Certificate{NotBefore: now.AddDate(0, 0, -c.daysOld), NotAfter: now.AddDate(0, 0, c.daysLeft)}
		require.Equal(t, c.want, IsExpiring(leaf, now), c)
	}
}
