package certs

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
)

// maxClockSkew is how far a CA's clock may be ahead of the engine's, so that a new certificate isn't valid yet.
const maxClockSkew = 5 * time.Minute

// fault is a reason why clients reject a certificate, whatever its key is.
type fault struct {
	text   string // continues a sentence that starts with the certificate
	remedy string // what its secret needs instead
	// isUncertain is set if clients may accept the certificate after all, so that it isn't refused.
	isUncertain bool
}

func nameFault(p *Pair, name string) *fault {
	if p.Covers(name) {
		return nil
	}
	return &fault{
		text:   fmt.Sprintf("doesn't cover %s: %s", name, namesText(p.Leaf)),
		remedy: "a certificate for all hostnames of the route",
	}
}

func timeFault(p *Pair, now time.Time) *fault {
	if now.After(p.Leaf.NotAfter) {
		return &fault{text: "expired on " + minuteText(p.Leaf.NotAfter), remedy: "a new certificate"}
	}
	if now.Add(maxClockSkew).Before(p.Leaf.NotBefore) {
		text := "isn't valid before " + minuteText(p.Leaf.NotBefore)
		return &fault{text: text, remedy: "a certificate that is valid now"}
	}
	return nil
}

// chainFault finds an intermediate that is missing. Nobody knows which roots the clients have, so the only evidence is
// the chain that has been served so far, which may be nil.
func chainFault(p, previous *Pair) *fault {
	if previous == nil {
		return nil
	}
	isIssuer := func(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, p.Leaf.RawIssuer) }
	for _, der := range p.Chain {
		c, err := x509.ParseCertificate(der)
		if err != nil || isIssuer(c) { // one that Go can't read may be the issuer
			return nil
		}
	}
	const fullChain = "the full chain, such as fullchain.pem"
	intermediates := intermediatesOf(previous)
	if slices.ContainsFunc(intermediates, isIssuer) {
		text := fmt.Sprintf("lacks its intermediate %q, which the previous chain has", p.Leaf.Issuer)
		return &fault{text: text, remedy: fullChain}
	}
	hasSameIssuer := func(c *x509.Certificate) bool { return bytes.Equal(c.RawIssuer, p.Leaf.RawIssuer) }
	if len(intermediates) == 0 || slices.ContainsFunc(intermediates, hasSameIssuer) {
		return nil // the route needs no intermediate so far, or the root of the previous chain has issued the new leaf
	}
	// CAs change their intermediates. But the new issuer may also be a root, such as a CDN's.
	text := fmt.Sprintf("may lack an intermediate, as its issuer %q isn't in that secret", p.Leaf.Issuer)
	return &fault{text: text, remedy: fullChain, isUncertain: true}
}

// intermediatesOf returns the certificates of a chain that are neither its leaf nor a root.
func intermediatesOf(p *Pair) (all []*x509.Certificate) {
	for _, der := range p.Chain[1:] {
		if c, err := x509.ParseCertificate(der); err == nil && !bytes.Equal(c.RawSubject, c.RawIssuer) {
			all = append(all, c)
		}
	}
	return all
}

// firstFault returns why clients would reject a pair for one of some host names, or nil. previous may be nil.
func firstFault(p, previous *Pair, names []string, now time.Time) *fault {
	for _, name := range names {
		if f := nameFault(p, name); f != nil {
			return f
		}
	}
	return cmp.Or(timeFault(p, now), chainFault(p, previous))
}

// Regression is what gets worse for a host name if a route's declared pair replaces the one that is served.
type Regression struct {
	Text, Advice string
	// IsOutage is set if clients accept the pair that is served, and would certainly reject the declared one.
	IsOutage bool
}

// Regression compares a route's declared pair with the one that is served for one of its host names. It returns nil if
// the declared one is unusable, or has no fault that the other lacks. declared has the secrets of the stack.
func (o *Own) Regression(
	r *api.RouteSpec, name string, served *Pair, declared []*api.SecretSpec, now time.Time,
) *Regression {
	pair, err := o.Read(DeclaredPair(r))
	if err != nil {
		return nil
	}
	isAccepted := firstFault(served, nil, []string{name}, now) == nil
	f := chainFault(pair, served)
	if isAccepted {
		f = firstFault(pair, served, []string{name}, now)
	}
	if f == nil {
		return nil
	}
	return &Regression{
		Text:     fmt.Sprintf("the certificate in secret %q %s", r.Certificate, f.text),
		Advice:   o.replaceAdvice(r, declared, r.Certificate, f.remedy),
		IsOutage: isAccepted && !f.isUncertain,
	}
}

// waitingFault returns why clients would reject the certificate of an unusable pair even with its key, or nil.
func (o *Own) waitingFault(r *api.RouteSpec, now time.Time) *fault {
	served, secrets := o.Served(r)
	digest := r.Digests[r.Certificate]
	if secrets.GetCertificateDigest() == digest {
		return nil // it is the key that waits, and this certificate is about to be replaced
	}
	file, err := o.content(r.Certificate, digest)
	if err != nil {
		return nil
	}
	certificates, unreadable := certificatesIn(file)
	// Without the key, the leaf is the certificate that has issued none of the others.
	i := slices.IndexFunc(certificates, func(c *x509.Certificate) bool { return !hasIssuedAny(c, certificates) })
	if i < 0 {
		return nil
	}
	waiting := &Pair{Leaf: certificates[i], Chain: append(orderChain(certificates[i], certificates), unreadable...)}
	return firstFault(waiting, served, spec.RouteNames(r), now)
}

func hasIssuedAny(issuer *x509.Certificate, all []*x509.Certificate) bool {
	return slices.ContainsFunc(all, func(c *x509.Certificate) bool {
		return !c.Equal(issuer) && bytes.Equal(c.RawIssuer, issuer.RawSubject)
	})
}
