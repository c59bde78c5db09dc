package rules

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"
)

// authorities are the CAs whose certificates a rule asks clients for.
type authorities struct {
	all    []*x509.Certificate // none: no certificate is good enough
	pool   *x509.CertPool
	digest [sha256.Size]byte
}

// newAuthorities skips invalid certificates. If none is left, the rule admits nobody.
func newAuthorities(ders [][]byte) *authorities {
	a := &authorities{pool: x509.NewCertPool()}
	digest := sha256.New()
	for _, der := range ders {
		if c, err := x509.ParseCertificate(der); err == nil {
			a.all = append(a.all, c)
			a.pool.AddCert(c)
			digest.Write(c.Raw)
		}
	}
	digest.Sum(a.digest[:0])
	return a
}

// CertificateRequest is what the TLS handshake for a host name asks clients for: a certificate from one of these CAs.
type CertificateRequest struct {
	CAs     *x509.CertPool
	digests [][sha256.Size]byte // digests of authorities
}

// CertificateRequest returns what to ask the clients of a host name for, or nil if none of its rules needs a
// certificate. The path isn't known during the handshake, so it lists the CAs of all of them.
func (t *Table) CertificateRequest(host string) *CertificateRequest {
	var q *CertificateRequest
	exact, wildcard := t.rulesFor(host)
	for _, r := range slices.Concat(exact, wildcard) {
		if r.clients == nil {
			continue
		}
		if q == nil {
			q = &CertificateRequest{CAs: x509.NewCertPool()}
		}
		for _, c := range r.clients.all {
			q.CAs.AddCert(c)
		}
		q.digests = append(q.digests, r.clients.digest)
	}
	return q
}

// Peer is a client that was asked for a certificate. It lasts as long as its connection, and is safe for concurrent
// use.
type Peer struct {
	certRequest *CertificateRequest
	chain       []*x509.Certificate // its own certificate first; empty: it sent none
	line        []byte              // the header field by which tasks get the certificate

	mu    sync.Mutex
	known map[[sha256.Size]byte]verdict // by digest of authorities
}

// verdict is whether CAs have issued a certificate.
type verdict struct {
	why   string    // the reason for refusing the certificate; empty if it is valid
	until time.Time // when a valid certificate's chain expires
}

// NewPeer returns the client that has responded with these certificates. The handshake has proved that it has the first
// one's key.
func (q *CertificateRequest) NewPeer(chain []*x509.Certificate) *Peer {
	p := &Peer{certRequest: q, chain: chain, known: map[[sha256.Size]byte]verdict{}}
	if len(chain) > 0 {
		p.line = []byte("Client-Cert: :" + base64.StdEncoding.EncodeToString(chain[0].Raw) + ":") // RFC 9440
	}
	return p
}

// refusal returns the answer to a request of a client without a certificate of these CAs, or nil if it has one. p is
// nil if the client was never asked.
func (a *authorities) refusal(p *Peer, now time.Time) *Answer {
	why := ""
	if p != nil {
		why = p.whyInvalid(a, now)
		if why == "" {
			return nil
		}
	}
	if p == nil || !slices.Contains(p.certRequest.digests, a.digest) {
		// Clients use one connection for several host names (RFC 9113, section 9.1.1), or name another one in the
		// handshake.
		return &Answer{Status: http.StatusMisdirectedRequest, Text: "this needs a client certificate, for which this " +
			"connection didn't ask: connect again, by TLS with this host name (SNI)"}
	}
	return &Answer{Status: http.StatusForbidden, Text: why}
}

// whyInvalid returns why the client has no valid certificate of these CAs, or "" if it has one. It verifies the
// certificate once, and again when part of its chain has expired.
func (p *Peer) whyInvalid(a *authorities, now time.Time) string {
	switch {
	case len(a.all) == 0:
		return "nobody is admitted here: the secret in client_ca has no certificate of a CA"
	case len(p.chain) == 0:
		return "this needs a client certificate, and the client sent none"
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	v, known := p.known[a.digest]
	hasExpired := v.why == "" && now.After(v.until)
	if !known || hasExpired {
		v = verify(p.chain, a.pool, now)
		p.known[a.digest] = v
	}
	return v.why
}

// verify finds out whether a certificate is for clients and of one of these CAs.
func verify(chain []*x509.Certificate, roots *x509.CertPool, now time.Time) verdict {
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	paths, err := chain[0].Verify(x509.VerifyOptions{
		Roots: roots, Intermediates: intermediates, CurrentTime: now,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
	if err != nil {
		return verdict{why: explainInvalid(chain[0], err, now)}
	}
	return verdict{until: latestExpiry(paths)}
}

// latestExpiry returns when the last of the paths to a CA expires. A path expires as soon as any certificate in it
// does.
func latestExpiry(paths [][]*x509.Certificate) time.Time {
	var latest time.Time
	for _, path := range paths {
		first := slices.MinFunc(path, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		if first.NotAfter.After(latest) {
			latest = first.NotAfter
		}
	}
	return latest
}

// explainInvalid returns the message for a client whose certificate has failed verification.
func explainInvalid(leaf *x509.Certificate, err error, now time.Time) string {
	var invalid x509.CertificateInvalidError
	var unknown x509.UnknownAuthorityError
	switch {
	case now.After(leaf.NotAfter):
		return "the client certificate has expired on " + leaf.NotAfter.UTC().Format(time.DateOnly)
	case now.Before(leaf.NotBefore):
		return "the client certificate is not valid before " + leaf.NotBefore.UTC().Format(time.DateTime) + " UTC"
	case errors.As(err, &unknown):
		return fmt.Sprintf("the client certificate is of another CA, %q", leaf.Issuer)
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		return "the certificate is not for clients: its extended key usage lacks clientAuth"
	}
	return "the client certificate is not valid: " + err.Error()
}

// Certificate returns the header field by which tasks get the certificate of a client that the rule has admitted, or
// nil if the rule needs none.
func (r *Rule) Certificate(p *Peer) []byte {
	if r.clients == nil || p == nil {
		return nil
	}
	return p.line
}
