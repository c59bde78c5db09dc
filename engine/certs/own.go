package certs

import (
	"errors"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// Own reads the certificates that the routes of one stack have in secrets. It parses each pair once, and is not safe
// for concurrent use.
type Own struct {
	View  state.View
	Stack string
	// Open decrypts the value of a secret, given by id.
	Open func(id string, sealed []byte) ([]byte, error)
	// Unstored has the values that a draft brings.
	Unstored []*api.SecretValue

	parsed map[pairDigests]parsedPair
}

type pairDigests struct{ certificate, key string }

type parsedPair struct {
	pair *Pair
	err  error
}

// DeclaredPair returns the values of the secrets that a route's cert() names.
func DeclaredPair(r *api.RouteSpec) *api.CertificatePair {
	return &api.CertificatePair{
		Certificate: r.Certificate, CertificateDigest: r.Digests[r.Certificate],
		Key: r.Key, KeyDigest: r.Digests[r.Key],
	}
}

// Served returns the pair that nodes serve for a route, and its secrets: the declared one if that is usable, or else
// the last good one. It returns nil if there is neither.
func (o *Own) Served(r *api.RouteSpec) (*Pair, *api.CertificatePair) {
	if r.Tls != api.TLSSecret {
		return nil, nil
	}
	for _, secrets := range []*api.CertificatePair{DeclaredPair(r), r.LastGoodPair} {
		if secrets == nil {
			continue
		}
		if pair, err := o.Read(secrets); err == nil {
			return pair, secrets
		}
	}
	return nil, nil
}

// Read returns the pair in two values of secrets, or why they are none.
func (o *Own) Read(secrets *api.CertificatePair) (*Pair, error) {
	key := pairDigests{secrets.CertificateDigest, secrets.KeyDigest}
	result, isKnown := o.parsed[key]
	if !isKnown {
		result.pair, result.err = o.parse(secrets)
		if o.parsed == nil {
			o.parsed = map[pairDigests]parsedPair{}
		}
		o.parsed[key] = result
	}
	return result.pair, result.err
}

func (o *Own) parse(secrets *api.CertificatePair) (*Pair, error) {
	chain, err := o.content(secrets.Certificate, secrets.CertificateDigest)
	if err != nil {
		return nil, err
	}
	key, err := o.content(secrets.Key, secrets.KeyDigest)
	if err != nil {
		return nil, err
	}
	pair, err := ParsePair(chain, key)
	switch {
	case err == nil:
		return pair, nil
	case errors.Is(err, errMismatch):
		return nil, mismatchError{secrets}
	case errors.Is(err, errNoCertificate):
		return nil, fmt.Errorf("secret %q %w", secrets.Certificate, err)
	}
	return nil, fmt.Errorf("secret %q %w", secrets.Key, err)
}

type mismatchError struct{ secrets *api.CertificatePair }

func (e mismatchError) Error() string {
	return fmt.Sprintf("the key in secret %q doesn't match the certificate in secret %q",
		e.secrets.Key, e.secrets.Certificate)
}

func (o *Own) content(name, digest string) ([]byte, error) {
	value := o.value(name, digest)
	if value == nil {
		return nil, fmt.Errorf("secret %q no longer has the route's value", name)
	}
	content, err := o.Open(state.SecretID(value.Stack, value.Name), value.Sealed)
	if err != nil {
		return nil, fmt.Errorf("cannot decrypt secret %q: %w", name, err)
	}
	return content, nil
}

// value returns a value of the stack's or the cluster's secret, or nil.
func (o *Own) value(name, digest string) *api.SecretValue {
	for _, s := range slices.Concat(o.Unstored, o.View.SecretValues(o.Stack, name), o.View.SecretValues("", name)) {
		if s.Name == name && s.Digest == digest {
			return s
		}
	}
	return nil
}
