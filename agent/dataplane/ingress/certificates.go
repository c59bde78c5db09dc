package ingress

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"orch/engine/api"
)

// alpnChallenge is the protocol by which a CA checks a host name on the HTTPS port (RFC 8737).
const alpnChallenge = "acme-tls/1"

const challengeSubject = "ACME challenge"

// certificates are those of the host names that a node serves. The zero value has none; it is safe for concurrent use.
type certificates struct {
	byName         atomic.Pointer[map[string]*hostCertificate]
	authorizations atomic.Pointer[map[string]string] // the key authorizations of pending challenges, by token
	nameless       nameless
}

// hostCertificate is the certificate of one host name.
type hostCertificate struct {
	from *api.NameCertificate
	pair *tls.Certificate // nil: none yet, and no challenge is pending
}

// set replaces all certificates. Those that can't be used are left out and returned as errors.
func (c *certificates) set(all []*api.NameCertificate) error {
	before := c.all()
	names := make(map[string]*hostCertificate, len(all))
	authorizations := map[string]string{}
	var problems []error
	for _, from := range all {
		if from.Token != "" {
			authorizations[from.Token] = from.Authorization
		}
		if had := before[from.Name]; had != nil && had.from == from {
			names[from.Name] = had // package proxy keeps the pointer of an unchanged certificate
			continue
		}
		pair, err := keyPairOf(from)
		if err != nil {
			problems = append(problems, err)
		}
		names[from.Name] = &hostCertificate{from: from, pair: pair}
	}
	c.byName.Store(&names)
	c.authorizations.Store(&authorizations)
	return errors.Join(problems...)
}

// keyPairOf returns what to present for a host name, or nil if it has neither a certificate nor a pending challenge.
func keyPairOf(from *api.NameCertificate) (*tls.Certificate, error) {
	if len(from.Chain) > 0 {
		pair, err := parseKeyPair(from.Chain, from.Key)
		if err != nil {
			return nil, fmt.Errorf("cannot use the certificate of %s: %w", from.Name, err)
		}
		return pair, nil
	}
	if from.Token == "" {
		return nil, nil
	}
	// A CA that is redirected to HTTPS accepts any certificate there, but the handshake needs one.
	pair, err := selfSigned(challengeSubject, from.Name)
	if err != nil {
		return nil, fmt.Errorf("cannot create a certificate for %s: %w", from.Name, err)
	}
	return pair, nil
}

func parseKeyPair(chain [][]byte, keyDER []byte) (*tls.Certificate, error) {
	key, err := x509.ParsePKCS8PrivateKey(keyDER)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(chain[0])
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: chain, PrivateKey: key, Leaf: leaf}, nil
}

func (c *certificates) all() map[string]*hostCertificate {
	if now := c.byName.Load(); now != nil {
		return *now
	}
	return nil
}

// find returns what there is for a host name: for exactly that name, or for its wildcard.
func (c *certificates) find(name string) *hostCertificate {
	all := c.all()
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	if n := all[name]; n != nil {
		return n
	}
	if _, parent, ok := strings.Cut(name, "."); ok {
		return all["*."+parent]
	}
	return nil
}

// rootsFor returns the system's roots plus the certificate that nodes serve for a host name, whose CA may be private.
// It returns nil if there is no such certificate.
func (c *certificates) rootsFor(name string) *x509.CertPool {
	n := c.find(name)
	if n == nil || n.pair == nil || n.pair.Leaf == nil {
		return nil
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	roots.AddCert(n.pair.Leaf)
	return roots
}

// forHello returns the certificate for a handshake, or nil if there is none for the name that the client asks for: the
// handshake then fails with the alert unrecognized_name.
func (c *certificates) forHello(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	n := c.find(hello.ServerName)
	switch {
	case n == nil && isNameless(hello):
		return c.nameless.certificate()
	case n == nil:
		return nil, nil
	case slices.Equal(hello.SupportedProtos, []string{alpnChallenge}):
		if n.from.Authorization == "" {
			return nil, nil
		}
		return challengeCertificate(n.from.Name, n.from.Authorization)
	}
	return n.pair, nil
}

// authorization returns the answer to a CA that checks a host name by HTTP (RFC 8555, section 8.3), or "". The token
// alone identifies the challenge, since CAs follow redirects to other host names.
func (c *certificates) authorization(token string) string {
	if all := c.authorizations.Load(); all != nil {
		return (*all)[token]
	}
	return ""
}

// challengeCertificate returns the certificate that proves control of a name (RFC 8737, section 3).
func challengeCertificate(name, authorization string) (*tls.Certificate, error) {
	digest := sha256.Sum256([]byte(authorization))
	value, err := asn1.Marshal(digest[:])
	if err != nil {
		return nil, err
	}
	acmeIdentifier := asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 1, 31}
	return selfSigned(challengeSubject, name, pkix.Extension{Id: acmeIdentifier, Critical: true, Value: value})
}

// selfSigned returns a certificate for a name that is valid for an hour, which is longer than an order lasts.
func selfSigned(subject, name string, extensions ...pkix.Extension) (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	template := &x509.Certificate{ // without a serial number, it gets a random one
		DNSNames: []string{name}, NotBefore: now.Add(-time.Hour), NotAfter: now.Add(time.Hour),
		Subject: pkix.Name{CommonName: subject}, ExtraExtensions: extensions,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), crypto.Signer(key))
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}
