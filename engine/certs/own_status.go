package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// ownNotice is how long before its end a certificate is reported that the cluster can't renew.
const ownNotice = 14 * 24 * time.Hour

// Status describes a route's own certificate for one of its host names. declared has the secrets of the stack.
func (o *Own) Status(
	r *api.RouteSpec, name string, declared []*api.SecretSpec, now time.Time,
) *api.OwnCertificateStatus {
	s := &api.OwnCertificateStatus{}
	pair, _ := o.Served(r)
	var unusable *api.OwnCertificateProblem
	if _, err := o.Read(DeclaredPair(r)); err != nil {
		unusable = o.unusableProblem(r, declared, err, now)
		s.Problems = append(s.Problems, unusable)
	}
	if pair == nil {
		return s
	}
	add := func(kind, text, remedy string) {
		p := &api.OwnCertificateProblem{
			Kind: kind, Text: "its certificate " + text, Advice: o.replaceAdvice(r, declared, r.Certificate, remedy),
		}
		if unusable != nil { // the secret may have a better certificate already, which only lacks its key
			p.Text = "the certificate that is still served " + text
			p.Advice = unusable.Advice
		}
		s.Problems = append(s.Problems, p)
	}
	leaf := pair.Leaf
	s.ExpiresAt = timestamppb.New(leaf.NotAfter)
	if f := nameFault(pair, name); f != nil {
		add(api.OwnCertificateOtherNames, f.text, f.remedy)
	}
	switch f := timeFault(pair, now); {
	case now.After(leaf.NotAfter):
		add(api.OwnCertificateExpired, f.text, f.remedy)
	case f != nil:
		add(api.OwnCertificatePremature, f.text, f.remedy)
	case IsExpiring(leaf, now):
		add(api.OwnCertificateExpiring, "expires on "+minuteText(leaf.NotAfter), "a new certificate")
	}
	return s
}

// unusableProblem describes a route's declared pair, for which Read has returned the error.
func (o *Own) unusableProblem(
	r *api.RouteSpec, declared []*api.SecretSpec, err error, now time.Time,
) *api.OwnCertificateProblem {
	consequence := "so the route has no certificate"
	if pair, _ := o.Served(r); pair != nil {
		consequence = "so the previous pair is still served"
	}
	p := &api.OwnCertificateProblem{
		Kind: api.OwnCertificateUnusable, Text: err.Error() + ", " + consequence,
		Advice: o.RepairAdvice(r, declared, err),
	}
	if f := o.waitingFault(r, now); f != nil { // its key would only make things worse
		p.Text += fmt.Sprintf("; also, the certificate in secret %q %s", r.Certificate, f.text)
		advice := o.replaceAdvice(r, declared, r.Certificate, f.remedy)
		if f.isUncertain {
			advice += "; after that, or if clients trust that issuer itself, " + p.Advice
		}
		p.Advice = advice
	}
	return p
}

// IsExpiring reports whether a certificate should have been replaced by now. One that only lasts for days is usually
// renewed by a program after two thirds of that time, so it is only a problem in its last quarter.
func IsExpiring(c *x509.Certificate, now time.Time) bool {
	return c.NotAfter.Sub(now) < min(ownNotice, c.NotAfter.Sub(c.NotBefore)/4)
}

func minuteText(t time.Time) string { return t.UTC().Format("2006-01-02 at 15:04 UTC") }

func namesText(c *x509.Certificate) string {
	const maxNames = 3
	names := slices.Clone(c.DNSNames)
	for _, address := range c.IPAddresses {
		names = append(names, address.String())
	}
	switch {
	case len(names) == 0:
		return "it has no subject alternative names, and clients ignore the common name"
	case len(names) > maxNames:
		return fmt.Sprintf("it is for %s and %d more", strings.Join(names[:maxNames], ", "), len(names)-maxNames)
	}
	return "it is for " + strings.Join(names, ", ")
}

// RepairAdvice says how to make a pair of a route's secrets, for which Read has returned the error.
func (o *Own) RepairAdvice(r *api.RouteSpec, declared []*api.SecretSpec, err error) string {
	if r.Certificate == r.Key {
		return o.replaceAdvice(r, declared, r.Key, "one PEM file with the certificate and its unencrypted key")
	}
	forKey := o.replaceAdvice(r, declared, r.Key, "the certificate's key, unencrypted and in PEM format")
	forCertificate := o.replaceAdvice(r, declared, r.Certificate,
		"the key's certificate and its intermediates in PEM format")
	if errors.Is(err, errNoCertificate) {
		return forCertificate
	}
	if errors.Is(err, errNoKey) || errors.Is(err, errEncryptedKey) {
		return forKey
	}
	if errors.Is(err, errWeakKey) {
		return o.replaceAdvice(r, declared, r.Key, "a longer key") + "; then " + forCertificate
	}
	// In the middle of a renewal, the secret that still has its old value is the one to change.
	if good := r.LastGoodPair; good != nil && errors.As(err, new(mismatchError)) {
		if good.KeyDigest == r.Digests[r.Key] {
			return forKey
		}
		if good.CertificateDigest == r.Digests[r.Certificate] {
			return forCertificate
		}
	}
	return forKey + "; or " + forCertificate
}

// replaceAdvice says how to give a route's secret another value, which is described by what.
func (o *Own) replaceAdvice(r *api.RouteSpec, declared []*api.SecretSpec, name, what string) string {
	secret := spec.Find(declared, name)
	if secret.GetFixed() {
		return fmt.Sprintf("secret %q has rotate = False, so give cert() another secret with %s", name, what)
	}
	if secret.GetSource() != nil { // the next deployment would undo a rotation
		return fmt.Sprintf("put %s where secret %q is read from, and deploy the stack again", what, name)
	}
	id := name
	if owner := o.value(name, r.Digests[name]).GetStack(); owner != "" {
		id = state.SecretID(owner, name)
	}
	return fmt.Sprintf("run `orch secret rotate %s --from FILE` with %s", id, what)
}
